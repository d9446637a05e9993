package doctest

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestLinksResolve(t *testing.T) {
	t.Parallel()
	for _, p := range pages(t) {
		for _, target := range p.targets() {
			if !exists(target.path) {
				t.Errorf("%s links to %s: no such file", p.path, target.path)
			} else if target.anchor != "" && !slices.Contains(page{text: read(t, target.path)}.anchors(), target.anchor) {
				t.Errorf("%s links to %s#%s: no such heading", p.path, target.path, target.anchor)
			}
		}
	}
}

// TestEveryPageIsReachable follows the links from README.md. A link to a folder shows all pages in it.
func TestEveryPageIsReachable(t *testing.T) {
	t.Parallel()
	all := pages(t)
	reached := map[string]bool{}
	var follow func(target string)
	follow = func(target string) {
		for _, p := range all {
			if (p.path == target || path.Dir(p.path) == target) && !reached[p.path] {
				reached[p.path] = true
				for _, next := range p.targets() {
					follow(next.path)
				}
			}
		}
	}
	follow("README.md")
	for _, p := range all {
		if !reached[p.path] && !p.moved() {
			t.Errorf("no links lead from README.md to %s", p.path)
		}
	}
}

// TestNamedPagesExist checks the pages that comments, messages, scripts and manifests refer to.
func TestNamedPagesExist(t *testing.T) {
	t.Parallel()
	all, moved := files(t), movedPages(t)
	named := regexp.MustCompile(`docs/[\w/-]+\.md`)
	for _, file := range all {
		if strings.HasPrefix(file, "internal/test/compat/testdata/") { // written by the released version
			continue
		}
		for _, name := range named.FindAllString(read(t, file), -1) {
			if !slices.Contains(all, name) { // unlike os.Stat, case-sensitive on every system
				t.Errorf("%s names %s: no such page", file, name)
			} else if moved[name] {
				t.Errorf("%s names %s, which has moved", file, name)
			}
		}
	}
}

// TestNamedTestsExist checks the tests, benchmarks and fuzz targets that pages name.
func TestNamedTestsExist(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	for _, name := range files(t) {
		if strings.HasSuffix(name, "_test.go") {
			tests.WriteString(read(t, name))
		}
	}
	named := regexp.MustCompile(`\b(Test|Benchmark|Fuzz)[A-Z]\w+`)
	for _, p := range pages(t) {
		for _, name := range named.FindAllString(p.text, -1) {
			if !strings.Contains(tests.String(), "func "+name+"(") {
				t.Errorf("%s names %s: no such function", p.path, name)
			}
		}
	}
}

func TestEveryNetworkIsNamed(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob(filepath.Join(root(), "testnet", "networks", "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no networks: %v", err)
	}
	text := read(t, "docs/lab/SIMULATOR.md")
	for _, file := range files {
		if name := strings.TrimSuffix(filepath.Base(file), ".yaml"); !strings.Contains(text, "`"+name+"`") {
			t.Errorf("docs/lab/SIMULATOR.md does not list %s", file)
		}
	}
}
