package vec

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestDeltas(t *testing.T) {
	x, from, to := []float32{10, 20}, []float32{1, 2}, []float32{3, 1}
	for name, c := range map[string]struct{ got, want []float32 }{
		"move":       {MoveBy(x, 2, from, to), []float32{14, 18}},
		"difference": {Difference(0.5, from, to), []float32{1, -0.5}},
		"add":        {AddScaled(x, 3, to), []float32{19, 23}},
	} {
		if c.got[0] != c.want[0] || c.got[1] != c.want[1] {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
	if x[0] != 10 || from[0] != 1 || to[0] != 3 {
		t.Error("an argument was written")
	}
}

func TestDeltasAreTheSameBeyondAKernelsTurn(t *testing.T) {
	t.Parallel()
	const n, scale = 2*turnValues + 5, 0.7
	r := rand.New(rand.NewPCG(1, 0))
	x, from, to := edgeVector(r, n, true), edgeVector(r, n, true), edgeVector(r, n, true)
	for name, delta := range map[string]func(lo, hi int) []float32{
		"MoveBy":    func(lo, hi int) []float32 { return MoveBy(x[lo:hi], scale, from[lo:hi], to[lo:hi]) },
		"AddScaled": func(lo, hi int) []float32 { return AddScaled(x[lo:hi], scale, to[lo:hi]) },
		"Scaled":    func(lo, hi int) []float32 { return Scaled(scale, x[lo:hi]) },
		"Plus":      func(lo, hi int) []float32 { return Plus(x[lo:hi], to[lo:hi]) },
	} {
		var single []float32
		for i := range n {
			single = append(single, delta(i, i+1)...)
		}
		if whole := delta(0, n); !slices.Equal(bitsOf(whole), bitsOf(single)) {
			t.Errorf("%s gives %v, and %v value by value", name, whole, single)
		}
	}
}

func TestAddScaledByZeroIgnoresItsDirection(t *testing.T) {
	t.Parallel()
	x, d := slices.Repeat([]float32{3}, turnValues+1), slices.Repeat([]float32{float32(math.NaN())}, turnValues+1)
	if got := AddScaled(x, 0, d); !slices.Equal(got, x) || &got[0] == &x[0] {
		t.Errorf("got %v, want a copy of %v", got, x)
	}
}
