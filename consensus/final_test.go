package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/topology"
)

func TestFinalAverage(t *testing.T) {
	plain := Options{Recipe: "dpsgd"}
	robust := Options{Recipe: "dpsgd", Robust: NNA, Attackers: 1}
	type finals = map[Peer][]float32
	for _, c := range []struct {
		name       string
		options    Options
		finals     finals
		want       float32
		neighbours int
	}{
		{"alone", plain, nil, 1, 0},
		{"mean", plain, finals{"b": {2}, "c": {3}, "d": {-50}}, -11, 3},
		{"invalid", plain, finals{"b": {2}, "c": {1e9}, "d": {float32(math.NaN())}, "e": {1, 2}, "f": nil}, 1.5, 1},
		{"trimmed", robust, finals{"b": {2}, "c": {3}, "d": {-50}}, 1.5, 3},
		{"too few to trim", robust, finals{"b": {2}, "d": {-50}}, 1, 0},
	} {
		own := []float32{1}
		m, err := New(Config{Self: "a", Members: []Peer{"a"}, Graph: topology.New(1), Params: own, Options: c.options})
		if err != nil {
			t.Fatal(err)
		}
		if x, n := m.FinalAverage(own, c.finals); !slices.Equal(x, []float32{c.want}) || n != c.neighbours {
			t.Errorf("%s: got %v of %d neighbours, want %v of %d", c.name, x, n, c.want, c.neighbours)
		}
	}
}
