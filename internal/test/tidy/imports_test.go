package tidy

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// imports holds a file to the row of its package. Tests may import what they like.
func imports(s *source) []string {
	row, known := table[s.pkg()]
	if !known {
		return []string{fmt.Sprintf("%s: package %s is not in the import table: add it with its reason", s.path, s.pkg())}
	}
	if s.isTest() {
		return nil
	}
	var found []string
	for _, spec := range s.tree.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		if err == nil && !row.allows(imported) {
			found = append(found, fmt.Sprintf("%s: %s may not import %s: %s",
				s.line(spec.Pos()), s.pkg(), imported, row.why))
		}
	}
	return found
}

func (r importRule) allows(imported string) bool {
	if ours, ok := strings.CutPrefix(imported, module+"/"); ok {
		return slices.ContainsFunc(r.may, func(pattern string) bool { return matches(pattern, ours) })
	}
	if first, _, _ := strings.Cut(imported, "/"); !strings.Contains(first, ".") {
		return !r.pure || !impure(imported)
	}
	return slices.ContainsFunc(r.others, func(prefix string) bool { return strings.HasPrefix(imported, prefix) })
}

// matches tells whether pattern is the package, or a/... and the package below a.
func matches(pattern, pkg string) bool {
	parent, below := strings.CutSuffix(pattern, "...")
	return pattern == pkg || below && strings.HasPrefix(pkg, parent)
}

// impure tells the packages of the standard library that reach out of a function: clock, environment,
// files, network, goroutines, log, randomness of the machine. math/rand has a global state and no v2.
func impure(imported string) bool {
	for _, bad := range []string{
		"context", "crypto/rand", "log", "math/rand", "net", "os", "runtime", "sync", "syscall", "time",
		"unique", "unsafe", "weak",
	} {
		if imported == bad || strings.HasPrefix(imported, bad+"/") && imported != "math/rand/v2" {
			return true
		}
	}
	return false
}

func TestImports(t *testing.T) {
	t.Parallel()
	check(t, imports)
}

func TestImportsCatches(t *testing.T) {
	t.Parallel()
	file := func(path string) string { return "package x\nimport _ " + strconv.Quote(path) }
	for _, c := range []struct{ at, bad, why, good string }{
		{"consensus/x.go", module + "/wire", "the core is a function", module + "/topology"},
		{"consensus/x.go", "time", "the core is a function", "math"},
		{"consensus/x.go", "math/rand", "the core is a function", "math/rand/v2"},
		{"consensus/x.go", "golang.org/x/exp/maps", "the core is a function", "maps"},
		{"vec/x.go", module + "/topology", "vectors are at the bottom", gonum + "blas/blas32"},
		{"wire/x.go", "github.com/libp2p/go-libp2p", "so that they can be fuzzed", "encoding/binary"},
		{"testnet/sim/x.go", module + "/node", "a simulation must run without sockets", module + "/consensus"},
		{"testnet/x.go", module + "/gossip", "a simulation must run without sockets", module + "/train/data/mnist"},
		{"node/x.go", module + "/testnet", "knows neither", module + "/train/task"},
		{"observe/x.go", module + "/node", "must not be able to change", "net/http"},
	} {
		trial{c.at, file(c.bad), c.why, file(c.good)}.run(t, imports)
	}
	if got := offences(t, imports, "attic/x.go", "package x"); !strings.Contains(got, "attic is not in the import table") {
		t.Errorf("an unknown package: %q", got)
	}
}

// TestTheTableHasNoCycle: the arrows of the plan point one way.
func TestTheTableHasNoCycle(t *testing.T) {
	t.Parallel()
	const open, done = 1, 2
	state := map[string]int{}
	var visit func(name string, trail []string)
	visit = func(name string, trail []string) {
		if state[name] == open {
			t.Errorf("cycle: %s", strings.Join(append(trail, name), " -> "))
		}
		if state[name] != 0 {
			return
		}
		state[name] = open
		for _, next := range sortedPackages() {
			if slices.ContainsFunc(table[name].may, func(p string) bool { return matches(p, next) }) && next != name {
				visit(next, append(trail, name))
			}
		}
		state[name] = done
	}
	for _, name := range sortedPackages() {
		visit(name, nil)
	}
}

func TestImportsBetweenFoldersRunOneWay(t *testing.T) {
	t.Parallel()
	layer := func(pkg string) int {
		folder, _, _ := strings.Cut(pkg, "/")
		return max(slices.Index(layers, folder), slices.Index(layers, path.Dir(pkg)))
	}
	for _, name := range sortedPackages() {
		if layer(name) < 0 {
			t.Errorf("the folder of package %s is not in layers: add it", name)
		}
		for _, imported := range table[name].may {
			if layer(imported) > layer(name) {
				t.Errorf("%s may import %s, which is in a later layer: move one of them", name, imported)
			}
		}
	}
}

// TestTheTableNamesRealPackages: a row of a package that is gone would let its name be taken for anything.
func TestTheTableNamesRealPackages(t *testing.T) {
	t.Parallel()
	exists := map[string]bool{}
	for _, s := range load(t) {
		for dir := s.pkg(); dir != "."; dir = path.Dir(dir) {
			exists[dir] = true
		}
	}
	for _, name := range sortedPackages() {
		if !exists[name] {
			t.Errorf("package %s of the import table does not exist", name)
		}
		if table[name].why == "" {
			t.Errorf("package %s has no reason", name)
		}
	}
}

func sortedPackages() []string {
	var names []string
	for name := range table {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
