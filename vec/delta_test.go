package vec

import (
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
