package doctest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const index = "docs/README.md"

func TestIndexListsEveryPage(t *testing.T) {
	t.Parallel()
	listed := page{index, read(t, index)}.targets()
	for _, p := range pages(t) {
		if !strings.HasPrefix(p.path, "docs/") || p.path == index || p.moved() {
			continue
		}
		if !slices.Contains(listed, target{path: p.path}) {
			t.Errorf("%s does not list %s", index, p.path)
		}
	}
}

// maxWords bounds the tutorial, the concepts and the guides, so that a user can read them all.
const maxWords = 15_500

func TestTheUsersManualIsShort(t *testing.T) {
	t.Parallel()
	words := 0
	for _, p := range pages(t) {
		if path.Dir(p.path) == "docs" {
			words += len(strings.Fields(p.text))
		}
	}
	if words > maxWords {
		t.Errorf("the pages in docs have %d words, more than %d: move details to docs/reference", words, maxWords)
	}
}

// TestReleasesAreNamedByVersion leaves out the warnings, whose entries quote the program.
func TestReleasesAreNamedByVersion(t *testing.T) {
	t.Parallel()
	vague := regexp.MustCompile(`(?i)\b(first\s+release|(earlier|older|previous)\s+(release|agent))s?\b`)
	for _, p := range pages(t) {
		if found := vague.FindString(p.prose()); found != "" && p.path != "docs/reference/WARNINGS.md" {
			t.Errorf("%s says %q: name the version, and put upgrade steps in docs/reference/UPGRADING.md",
				p.path, found)
		}
	}
}
