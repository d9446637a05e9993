package settings

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Another module cannot name a type of internal/settings that has no alias here.
func TestEveryTypeHasAnAlias(t *testing.T) {
	want, got := exportedTypes(t, "../internal/settings"), exportedTypes(t, ".")
	if diff := cmp.Diff(want, got); diff != "" || len(got) == 0 {
		t.Errorf("aliases (-want +got):\n%s", diff)
	}
}

func exportedTypes(t *testing.T, dir string) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.IsExported() {
				names[spec.Name.Name] = true
			}
		}
	}
	return names
}
