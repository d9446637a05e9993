package engine

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/seed"
)

// A weight is bounded by the local degree, so no reported degree makes a row sum exceed one.
func TestWeightsFromDegrees(t *testing.T) {
	for _, c := range []struct {
		mine, theirs int
		want         float64
	}{{4, 4, 0.2}, {4, 2, 0.2}, {4, 9, 0.1}, {1, 1, 0.5}, {0, 0, 0.5}, {2, -7, 1. / 3}, {3, 0, 0.25}} {
		if got := Metropolis(c.mine, c.theirs); got != c.want {
			t.Errorf("%d and %d: %v, want %v", c.mine, c.theirs, got, c.want)
		}
	}
}

func TestBlendMakesANewVector(t *testing.T) {
	m := newMachine(5, Settings{})
	x, in := []float32{1, 2, 3}, []float32{5, 2, -1}
	m.model.params = x
	got := m.Blend(m.model.params, []float32{0.25}, [][]float32{in})
	if got[0] != 2 || got[1] != 2 || got[2] != 2 || x[0] != 1 || in[0] != 5 {
		t.Errorf("got %v from %v and %v", got, x, in)
	}
}

// Trimming in ranges gives the same bits as trimming at once, and matches a reference that sorts each column.
func TestTrimmingInRanges(t *testing.T) {
	stream := seed.Stream(1, "trim")
	const n, count, b = 100, 7, 2
	inputs, weights := make([][]float32, count), make([]float32, count)
	x := make([]float32, n)
	for j := range inputs {
		weights[j] = float32(stream.Float64() / count)
		for range n {
			inputs[j] = append(inputs[j], float32(stream.IntN(5)))
		}
	}
	whole, parts := make([]float32, n), make([]float32, n)
	trim := trimming{x, weights, inputs, b}
	trim.mix(whole, 0, n)
	for lo := 0; lo < n; lo += 30 {
		trim.mix(parts, lo, min(lo+30, n))
	}
	if !slices.Equal(whole, parts) {
		t.Error("ranges differ from the whole")
	}
	for i := range n {
		places := []int{0, 1, 2, 3, 4, 5, 6}
		slices.SortStableFunc(places, func(a, b int) int { return int(inputs[a][i] - inputs[b][i]) })
		want := 0.0
		for _, j := range places[b : count-b] {
			want += float64(weights[j]) * float64(inputs[j][i])
		}
		if math.Abs(float64(whole[i])-want) > 1e-6 {
			t.Errorf("parameter %d: %v, want %v", i, whole[i], want)
		}
	}
	if allocs := testing.AllocsPerRun(10, func() { trim.mix(whole, 0, n) }); allocs > 2 {
		t.Errorf("%v allocations for %d parameters", allocs, n)
	}
}

// Under a robust rule, the average that a joining peer adopts is a trimmed mean.
func TestRobustAverageIsTrimmed(t *testing.T) {
	m := newMachine(1, Settings{Robust: NNA, Attackers: 1})
	for _, c := range []struct {
		want   float32
		others []float32
	}{{2, []float32{1, 100, 2, 3}[:3]}, {2.5, []float32{1, 100, 2, 3}}, {4, []float32{4}}} {
		var inputs [][]float32
		for _, v := range c.others {
			inputs = append(inputs, []float32{v})
		}
		if got := m.average(inputs)[0]; got != c.want {
			t.Errorf("average of %v is %v, want %v", c.others, got, c.want)
		}
	}
}
