package data_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train/data"
)

func warningsAbout(t *testing.T, s *data.Set, csv string) string {
	t.Helper()
	in, err := data.ReadInputs(t.Context(), file(t, "t.csv", []byte(csv)), s, true, data.Format{})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(in.Warnings, "\n")
}

func TestValuesUnlikeTheTrainingData(t *testing.T) {
	t.Parallel()
	path := file(t, "t.csv", []byte("size,age,y\n41.5,0,1\n212.1,NA,2\n100,99.5,3\n"))
	for _, raw := range []bool{false, true} {
		table := data.Table{Label: "y", Regression: true, Gaps: true, Raw: raw, Fraction: 0.3}
		split, err := data.CSV(t.Context(), path, table)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(split.Train.Ranges); got != "[[41 220] [0 100]]" {
			t.Errorf("ranges %s", got)
		}
		for rows, want := range map[string]string{
			"20,0\n300,150\nNA,0.01\n": "",
			"50,1\n1240,5\n70,900\n": `t.csv:3: column "size": 1240 is far outside the training range, about 41 to 220 ` +
				"(such values are in 2 of 3 rows)",
			"1.24,45\n":           `t.csv:2: column "size": 1.24 is far outside`,
			"0.5,0.25\n":          "t.csv: 2 of 2 values are between -1.5 and 1.5, but the training range is about 0 to 220",
			"-1.2,0.3\n2.5,0.1\n": "t.csv: 1 of 4 values are negative",
		} {
			got := warningsAbout(t, split.Train.Set, "size,age\n"+rows)
			if !strings.HasPrefix(got, want) || want == "" && got != "" {
				t.Errorf("%q: warning %q, want %q", rows, got, want)
			}
		}
	}
}

func TestDigitsInAnotherScale(t *testing.T) {
	t.Parallel()
	split, err := data.Digits(0.2)
	if err != nil {
		t.Fatal(err)
	}
	x := make([]float32, 64)
	split.Test.Read(0, x)
	for white, want := range map[float32]string{16: "", 1: "unscaled", 1.05: "unscaled", 255: "far outside"} {
		var cells []string
		for _, v := range x {
			cells = append(cells, fmt.Sprint(v*white))
		}
		got := warningsAbout(t, split.Train.Set, strings.Join(split.Train.Columns, ",")+"\n"+strings.Join(cells, ","))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("white is %v: warning %q, want %q", white, got, want)
		}
	}
}

func TestRangesOfOlderModels(t *testing.T) {
	t.Parallel()
	if got := (data.Scaling{{Mean: 100, Deviation: 20.5}}).Ranges(); !slices.Equal(got, []data.Range{{38, 170}}) {
		t.Errorf("scaled: %v", got)
	}
	if got := (data.Scaling{{Deviation: 1}}).Ranges(); got != nil {
		t.Errorf("not scaled: %v", got)
	}
}
