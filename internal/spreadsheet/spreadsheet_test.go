package spreadsheet

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	for cell, want := range map[string]string{
		"rose": "rose", "": `""`, "-1": "-1", "+1.5e-3": "+1.5e-3", "+": "+", "-": "-", "a-b": "a-b", "-Inf": "-Inf",
		"=1+1": "'=1+1", "+a": "'+a", "-2+3": "'-2+3", "@SUM(A1)": "'@SUM(A1)", " =1": "' =1", "＝1": "'＝1",
		"\tx": "\"'\tx\"", `=A("b",1)`: `"'=A(""b"",1)"`, "a;=1+1": `"a;=1+1"`, "=\n1": "\"'=\n1\"",
	} {
		if got := Line(cell); got != want+"\n" {
			t.Errorf("Line(%q) = %q, want %q", cell, got, want)
		}
	}
	if got := Line("", "a", ""); got != ",a,\n" {
		t.Errorf("three cells: %q", got)
	}
}

func TestStyle(t *testing.T) {
	s := Style{Literal: true, DecimalComma: true, Semicolons: true}
	r := csv.NewReader(strings.NewReader(s.Join(s.Text(`0"&A1;7`), s.Number("251.636"))))
	r.Comma = ';'
	if record, err := r.Read(); err != nil || !slices.Equal(record, []string{`="0""&A1;7"`, "251,636"}) {
		t.Errorf("got %q, %v", record, err)
	}
}
