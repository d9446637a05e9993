package policy

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestDamping(t *testing.T) {
	for _, c := range []struct {
		age, median protocol.Duration
		want        float64
	}{{0, 100, 1}, {200, 100, 1}, {300, 100, 0.5}, {1200, 100, 1. / 11}, {1200, 0, 1}} {
		if got := Damp(1, c.age, c.median); math.Abs(got-c.want) > 1e-12 {
			t.Errorf("age %d, median %d: %v, want %v", c.age, c.median, got, c.want)
		}
	}
}
