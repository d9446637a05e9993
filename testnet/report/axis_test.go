package report

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gonum.org/v1/plot"
)

// randomValues returns the data of one axis: a range of any sign, magnitude and width, with some values that cannot
// be drawn.
func randomValues(random *rand.Rand) []float64 {
	number := func() float64 {
		switch random.IntN(4) {
		case 0:
			return math.Pow(10, 640*random.Float64()-325)
		case 1:
			return float64(1+random.IntN(20)) * math.Pow(10, float64(random.IntN(9)-4))
		default:
			return math.Pow(10, 12*random.Float64()-6)
		}
	}
	first := []float64{0, number(), number(), -number()}[random.IntN(4)]
	near := first * (1 + math.Pow(10, -17*random.Float64()))
	second := []float64{first, near, number(), -number(), first + number()}[random.IntN(5)]
	return []float64{first, math.NaN(), second, math.Inf(1), math.Inf(-1)}
}

func checkAxis(values []float64, logarithmic bool) error {
	var e extent
	var axis plot.Axis
	e.add(values...)
	e.apply(&axis, logarithmic)
	for _, v := range slices.DeleteFunc(slices.Clone(values), func(v float64) bool { return !drawable(v) }) {
		if at := axis.Norm(v); !(at >= 0 && at <= 1) {
			return fmt.Errorf("%v is at %v of the axis", v, at)
		}
	}
	ticks := axis.Tick.Marker.Ticks(axis.Min, axis.Max)
	fewest := fewestTicks
	if logarithmic {
		fewest--
	}
	if len(ticks) < fewest || len(ticks) > mostTicks {
		return fmt.Errorf("%d ticks: %v", len(ticks), ticks)
	}
	for i, tick := range ticks {
		labelled, err := strconv.ParseFloat(tick.Label, 64)
		switch {
		case err != nil || labelled != tick.Value || len(tick.Label) > len("-1.2345678e-100"):
			return fmt.Errorf("%v has the label %q", tick.Value, tick.Label)
		case tick.Value < axis.Min || tick.Value > axis.Max:
			return fmt.Errorf("tick %v is outside [%v, %v]", tick.Value, axis.Min, axis.Max)
		case i > 0 && axis.Norm(tick.Value)-axis.Norm(ticks[i-1].Value) < 0.04:
			return fmt.Errorf("ticks overlap: %v", ticks)
		}
	}
	return nil
}

func TestEveryRangeHasTicks(t *testing.T) {
	t.Parallel()
	const seed = 1
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	cases := [][]float64{
		nil,
		{math.NaN()},
		{0},
		{0.5},
		{-7},
		{0, 15},
		{0, 150},
		{2.1, 2.6},
		{1000, 1000.1},
		{-3, -1},
		{1, 1e30},
		{-math.MaxFloat64, math.MaxFloat64},
		{-largest, largest},
		{0, math.SmallestNonzeroFloat64},
	}
	for range 3000 {
		cases = append(cases, randomValues(random))
	}
	for _, values := range cases {
		for _, logarithmic := range []bool{false, true} {
			if err := checkAxis(values, logarithmic); err != nil {
				t.Fatalf("values %v, logarithmic %t: %v", values, logarithmic, err)
			}
		}
	}
}

// lossPlot returns the texts of the loss plot of a run with these losses, evenly spaced over length seconds.
func lossPlot(t *testing.T, length float64, losses ...string) string {
	t.Helper()
	dir := written{recipes: []string{"pulse"}, seeds: 1}.write(t)
	var journal strings.Builder
	for i, loss := range losses {
		at := length * float64(i) / float64(len(losses)-1)
		journal.WriteString(event("network", at, "eval", `"on":"mean","eval/loss":`+loss))
	}
	putText(t, filepath.Join(dir, "pulse-1", "events.jsonl"), journal.String())
	r, err := Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	f := &figures{recipes: r.recipes, brief: true}
	if err := f.evaluations(&GroupView{}, r.builds[0].groups[0], "net"); err != nil || len(f.files) != 1 {
		t.Fatalf("%d plots, %v", len(f.files), err)
	}
	return texts(string(f.files[0].Content))
}

// texts returns the texts of an SVG image, each followed by a bar.
func texts(svg string) string {
	var all strings.Builder
	for _, match := range regexp.MustCompile(`>([^<]*)</text>`).FindAllStringSubmatch(svg, -1) {
		all.WriteString(match[1] + "|")
	}
	return all.String()
}

func TestRenderedAxes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		length       float64
		losses, want string
	}{
		{15, "2 1 0.2", "seconds, virtual clock|0|5|10|15|"},
		{150, "2 1 0.2", "seconds, virtual clock|0|50|100|150|"},
		{15, "2.6 2.3 2.1", "|15|2.1|2.2|2.3|2.4|2.5|2.6|"},
		{15, "0.5 0.5", "|15|0.46|0.48|0.5|0.52|0.54|"},
		{15, "2 null 1e308 -1", "|15|-1|0|1|2|"},
	} {
		if got := lossPlot(t, c.length, strings.Fields(c.losses)...); !strings.Contains(got, c.want) {
			t.Errorf("losses %s in %g s: the plot has %s, want %s", c.losses, c.length, got, c.want)
		}
	}
}
