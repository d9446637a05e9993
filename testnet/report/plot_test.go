package report

import (
	"regexp"
	"strconv"
	"testing"
)

// A curve can pass through any point of the plot's area, so the label of the target must be outside it.
func TestTargetIsLabelledBelowThePlot(t *testing.T) {
	t.Parallel()
	l := lines{x: "seconds", reference: 1.5}
	l.xs.add(0, 10)
	l.ys.add(1, 2)
	p, err := l.plot()
	if err != nil {
		t.Fatal(err)
	}
	svg, err := wide.svg(p)
	if err != nil {
		t.Fatal(err)
	}
	depth := func(label string) float64 { // grows downwards
		match := regexp.MustCompile(`<text [^>]*y="([^"]+)"[^>]*>` + label + `<`).FindSubmatch(svg)
		if match == nil {
			t.Fatalf("no label %q", label)
		}
		y, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			t.Fatal(err)
		}
		return y
	}
	if target, axis := depth("target 1.5"), depth("seconds"); target <= axis {
		t.Errorf("the target's label is at y = %v, above that of the axis at %v", target, axis)
	}
}
