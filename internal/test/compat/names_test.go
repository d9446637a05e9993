package compat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// unreleasedFile lists the exported names that no release has yet.
const unreleasedFile = "testdata/unreleased.txt"

// isInternal reports whether other modules cannot import a package.
func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// publicPackages returns the packages that other modules can import, except the examples, which promise nothing.
func publicPackages(t *testing.T) []string {
	t.Helper()
	check(t, testkit.TrackSources())
	const importable = `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`
	all := strings.Fields(output(t, command(t, root, "go", "list", "-f", importable, "./...")))
	return slices.DeleteFunc(all, func(path string) bool {
		return isInternal(path) || strings.HasPrefix(path, module+"examples/")
	})
}

// namesOf returns the names that some features declare in public packages, such as node.Node and node.Node.Run.
func namesOf(features []string) map[string]bool {
	names := map[string]bool{}
	for _, feature := range features {
		words := strings.Fields(strings.Replace(feature, " pointer ", " ", 1))
		if path, _, _ := strings.Cut(words[0], "."); isInternal(path) {
			continue
		}
		names[words[0]] = true
		if words[1] == "field" || words[1] == "method" {
			names[words[0]+"."+words[2]] = true
		}
	}
	return names
}

// unlisted compares the names that the API has gained since the releases with the lines of unreleasedFile.
func unlisted(api, released, list []string) (problems []string) {
	added := namesOf(api)
	for name := range namesOf(released) {
		delete(added, name)
	}
	for _, line := range list {
		name, _, _ := strings.Cut(line, "#")
		if name = strings.TrimSpace(name); name != "" && !added[name] {
			problems = append(problems, fmt.Sprintf("%s is released or gone: remove it from %s", name, unreleasedFile))
		}
		delete(added, name)
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		problems = append(problems, fmt.Sprintf("%s is new, and every later release would have to keep it: unexport it, "+
			"move it to an internal package, or add it to internal/test/compat/%s", name, unreleasedFile))
	}
	return problems
}

func TestUnlistedNamesAreRefused(t *testing.T) {
	t.Parallel()
	released := []string{"a.T struct", "a.T field Old int"}
	for _, c := range []struct{ feature, listed, want string }{
		{"a.T implements I", "# a comment", ""},
		{"a/internal/b.F func() ()", "", ""},
		{"a.F func() ()", "a.F # a reason", ""},
		{"a.F func() ()", "", "a.F is new"},
		{"b.C const int = 1", "", "b.C is new"},
		{"a.T field New int", "", "a.T.New is new"},
		{"a.T pointer method M func() ()", "", "a.T.M is new"},
		{"a.T comparable", "a.Gone", "a.Gone is released or gone"},
		{"a.T comparable", "a.T.Old", "a.T.Old is released or gone"},
	} {
		got := strings.Join(unlisted(append(slices.Clip(released), c.feature), released, []string{c.listed}), "\n")
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q with the list %q: got %q, want %q", c.feature, c.listed, got, c.want)
		}
	}
}
