package topology

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

func TestCellsOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		line      string
		separator byte
		want      []string
	}{
		{"", blanks, nil},
		{" \t \n", blanks, nil},
		{"  # a b", blanks, nil},
		{"#a,b", ',', nil},
		{`"# a, b",`, ',', nil},
		{`"# a" b`, blanks, []string{"# a", "b"}},
		{" a \t b\n", blanks, []string{"a", "b"}},
		{"a b# c", blanks, []string{"a", "b"}},
		{"a,b#c", ',', []string{"a", "b#c"}},
		{"a,b # c,d", ',', []string{"a", "b"}},
		{"a,,b,,", ',', []string{"a", "", "b"}},
		{"\ta\t\tb c", '\t', []string{"", "a", "", "b c"}},
		{`"a ""b""" c`, blanks, []string{`a "b"`, "c"}},
		{`"a b`, blanks, []string{`"a`, "b"}},
		{`5" disk,b`, ',', []string{`5" disk`, "b"}},
		{"((0, 1), 2) b {'a': {'b': 1}}", blanks, []string{"((0, 1), 2)", "b", "{'a': {'b': 1}}"}},
		{"(old) rack,b", ',', []string{"(old) rack", "b"}},
		{"(a b", blanks, []string{"(a b"}},
	} {
		if got := cellsOf(nil, c.line, c.separator); !slices.Equal(got, c.want) {
			t.Errorf("%q divided at %q: %q, want %q", c.line, c.separator, got, c.want)
		}
	}
}

func TestCellsOfInvertsTheCSVWriter(t *testing.T) {
	t.Parallel()
	cell := rapid.StringMatching(`[a"é,;]([a"é,; ]{0,4}[a"é,;])?`)
	property.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(cell, 1, 4).Draw(t, "cells")
		separator := rapid.SampledFrom([]byte(",;\t")).Draw(t, "separator")
		var line strings.Builder
		w := csv.NewWriter(&line)
		w.Comma = rune(separator)
		if err := w.WriteAll([][]string{want}); err != nil {
			t.Fatal(err)
		}
		if got := cellsOf(nil, line.String(), separator); !slices.Equal(got, want) {
			t.Fatalf("%q has the cells %q, want %q", line.String(), got, want)
		}
	})
}

func TestSeparatorOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text, extension string
		want            byte
	}{
		{"", "csv", blanks},
		{"3\n0 1\n", "csv", blanks},
		{"# a, b\n0 1\n", "edges", blanks},
		{"0 1 0,5\n", "edges", blanks},
		{"0 1#a,b\n", "edges", blanks},
		{"0\t1 2\n", "edges", blanks},
		{"0\t1 2\n", "tsv", '\t'},
		{"rack a\tb\n", "txt", '\t'},
		{"rack a,b\n", "txt", ','},
		{"0;1;0,5\n", "csv", ';'},
		{"a | b\n", "txt", '|'},
		{"\"a;b\",c\n", "csv", ','},
		{"Lab; second floor\na,b\nb,c\n", "csv", ','},
	} {
		if got := separatorOf(c.text, c.extension); got != c.want {
			t.Errorf("%q in a .%s file: %q, want %q", c.text, c.extension, got, c.want)
		}
	}
}
