package tidy

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// qualified returns the name of a selector such as rapid.Check, or "".
func qualified(n ast.Node) string {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	from, ok := selector.X.(*ast.Ident)
	if !ok {
		return ""
	}
	return from.Name + "." + selector.Sel.Name
}

// marks are the functions that put a test, or a part of it, into a tier other than the default.
var marks = []string{"testkit.Process", "testkit.Long", "testkit.Processors", "testkit.Study", "testkit.Scale"}

// hiddenMarks refuses a mark outside a test function. scripts/tier.sh would not find it, and no tier would run it.
func hiddenMarks(s *source) []string {
	var found []string
	for _, declaration := range s.tree.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if ok && strings.HasPrefix(function.Name.Name, "Test") && function.Name.Name != "TestMain" {
			continue
		}
		ast.Inspect(declaration, func(n ast.Node) bool {
			if name := qualified(n); slices.Contains(marks, name) {
				found = append(found, fmt.Sprintf("%s: call %s in the test function", s.line(n.Pos()), name))
			}
			return true
		})
	}
	return found
}

// drawnSeeds refuses property tests that draw a new seed in each run.
func drawnSeeds(s *source) []string {
	if !s.isTest() {
		return nil
	}
	var found []string
	ast.Inspect(s.tree, func(n ast.Node) bool {
		if name := qualified(n); name == "rapid.Check" || name == "rapid.MakeCheck" {
			found = append(found, fmt.Sprintf("%s: %s has no fixed seed: use property.Check", s.line(n.Pos()), name))
		}
		return true
	})
	return found
}

func TestMarksAreInTestFunctions(t *testing.T) { t.Parallel(); check(t, hiddenMarks) }
func TestPropertiesHaveSeeds(t *testing.T)     { t.Parallel(); check(t, drawnSeeds) }

func TestTiersCatch(t *testing.T) {
	t.Parallel()
	const mark = "() { testkit." + "Process(t) }" // divided, so that scripts/tier.sh does not select this test
	trial{"x_test.go", "package x\nfunc helper" + mark, "in the test function", "package x\nfunc TestX" + mark}.
		run(t, hiddenMarks)
	trial{"x_test.go", "package x\nvar _ = rapid.Check", "no fixed seed", "package x\nvar _ = property.Check"}.
		run(t, drawnSeeds)
}
