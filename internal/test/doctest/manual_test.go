package doctest

import (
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
		if strings.HasPrefix(p.path, "docs/") && p.path != index && !slices.Contains(listed, target{path: p.path}) {
			t.Errorf("%s does not list %s", index, p.path)
		}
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
