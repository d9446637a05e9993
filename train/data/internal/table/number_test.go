package table

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestNumbers(t *testing.T) {
	cases := map[string]string{}
	for cell, want := range map[string]string{
		"+7": "7", ".5": "0.5", "5.": "5", "007": "7", "0,125": "0.125", "1234.567": "1234.567", "1,5E+03": "1500",
		"1.240e2": "124", "1,234.5": "1234.5", "1.234,5": "1234.5", "1.234.567": "1.234567e+06", "12,34,567": "1.234567e+06",
		"1 234,5": "1234.5", "1\u202f234": "1234", "1’234.5": "1234.5", "−3": "-3", "(2.5)": "-2.5", "2.5-": "-2.5",
		"$1,234.50": "1234.5", "-$5": "-5", "$ (5)": "-5", "7,95 €": "7.95", "１２": "12", "TRUE": "1", "False": "0",
	} {
		cases["a;b\n"+cell+";0\n"] = "[" + want + " 0]"
	}
	for cell, cause := range map[string]string{
		"1,23,4": "is not a number", "1.234,567.8": "is not a number", "1 2": "is not a number", "5$5": "is not a number",
		"(-5)": "is not a number", "1e": "is not a number", ".": "is not a number", "2²": "is not a number",
		"12 kg": "is not a number: remove the unit", "12,5 %": "may mean 12,5 or a hundredth of it",
		"24.12.2020": "is a date or a time", "2020-12-24": "is a date or a time", "9:30": "is a date or a time",
		"#DIV/0!": "is the error of a formula", "-Inf": "is not a finite", "1e999": "is not a finite",
	} {
		cases["a;b\n"+cell+";0\n"] = `error t.csv:2: column "a": "` + cell + `" ` + cause + "..."
	}
	cases["a,b\n$5,1\n€5,1\n"] = `error t.csv:3: column "a": "€5" has another currency than "$5" in line 2...`
	check(t, ask, cases)
}

func TestDecimalMark(t *testing.T) {
	const both = `error t.csv:2: column "a": "2.155" is 2.155 with a decimal point and 2155 with a decimal comma`
	const open = both + ", and no other cell decides: set train.task.decimal to point or comma"
	check(t, ask, map[string]string{
		"a;b\n2.155;3\n167,5;1.000\n":   "[2155 3 167.5 1000]",
		"a;b\n2.155;3\n0.155;4\n":       "[2.155 3 0.155 4]",
		"a;b\n-2,155;3\n167.5;4\n":      "[-2155 3 167.5 4]",
		"a,b\n2.155,\"7,95\"\n":         "[2155 7.95]",
		"a,b\n2.155,\"1,240\"\n":        "[2.155 1240]",
		"a;b;x\n2.155;3;NA\n1;4;7,95\n": `[2155 3 1 4] warning t.csv:2: "2.155" is read with a decimal comma...`,
		"a;b;x\n2.155;3;03.2024\n":      open,

		"a,b\n2.155,3\n980,1\n1.200,2\n3.100,4\n": open,
		"a,b\n2.155,3\n1.200,2\n3.100,4\n":        "[2.155 3 1.2 2 3.1 4]",

		"a,b\n2.155,3\n980,1\n":          `[2.155 3 980 1] warning t.csv:2: "2.155" is read with a decimal point...`,
		"a;b\n2.155;3\n":                 open,
		"a\tb\n2.155\t3\n":               open,
		"a;b\n2.155;1,240\n":             open,
		"a;b;x\n2.155;3;1,2\n1;4;text\n": open,
		"a;b;x;z\n2.155;3;1,2;1.2\n":     open,
		"a;b\n2.155;3,5\n1.5;4\n":        both + `, and "1.5" in line 3 has a decimal point and "3,5" in line 2 a decimal...`,
		"a;b\n2,155;3\n":                 `[2.155 3] warning t.csv:2: "2,155" is read with a decimal comma...`,
		"a;b\n1.5;3,5\n":                 `[1.5 3.5] warning t.csv:2: "1.5" in line 2 has a decimal point and "3,5"...`,
	})
	check(t, Request{Columns: []string{"a"}}, map[string]string{
		"a\n2.155\n": open, "a\n2.155\n7,5\n": "[2155 7.5]",
		"a\n1 120\n2 130\n": "[1120 2130] warning t.csv:2: the row is read as the one number 1120...",
	})
	check(t, Request{Columns: ask.Columns, Format: Format{Decimal: "comma", Flags: true}}, map[string]string{
		"a;b\n2.155;3\n":   "[2155 3]",
		"a,b\n2.5,3\n":     "[2.5 3]",
		"a;b\n2.155;3.5\n": both + `; --decimal is comma, but "3.5" in line 2 has a decimal point: correct one of them`,
	})
	check(t, Request{Columns: ask.Columns, Format: Format{Decimal: "point"}}, map[string]string{
		"a;b\n2.155;1,240\n": "[2.155 1240]",
	})
}

func TestShortNumbersEqualTheGeneralReading(t *testing.T) {
	cells := rapid.StringMatching(`-?[0-9]{1,8}([.,][0-9]{0,8})?`)
	for seed := range 5000 {
		cell := []byte(cells.Example(seed))
		short, general := parseShort(cell), parseDigits(cell)
		for mark, valid := range general.valid {
			same := math.Float64bits(short.value[mark]) == math.Float64bits(general.value[mark])
			if short.ok() && (short.valid[mark] != valid || valid && !same) {
				t.Fatalf("seed %d: %s is %v, and in general %v", seed, cell, short, general)
			}
		}
	}
}
