package spreadsheet

import (
	"encoding/csv"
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

func TestLiteral(t *testing.T) {
	record, err := csv.NewReader(strings.NewReader(Literal(`0"&A1,7`))).Read()
	if want := `="0""&A1,7"`; err != nil || len(record) != 1 || record[0] != want {
		t.Errorf("got %q, %v; want %s", record, err, want)
	}
}
