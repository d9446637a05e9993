package policy

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// The scale is the average number of rounds per update, within engine.MaxCorrection steps.
func TestParticipationScale(t *testing.T) {
	for name, c := range map[string]struct {
		rounds []uint64
		steps  int
		want   float64
	}{
		"every round":      {[]uint64{0, 1, 2, 3}, 1, 1},
		"one late":         {[]uint64{0, 1, 4}, 1, 1.4},
		"every third":      {[]uint64{2, 5, 8, 11}, 1, 3},
		"every twentieth":  {[]uint64{19, 39, 59}, 1, 8},
		"of several steps": {[]uint64{19, 39, 59}, 4, 2},
		"of many steps":    {[]uint64{19, 39, 59}, 20, 1},
	} {
		var p protocol.Participation
		var got float32
		for _, round := range c.rounds {
			got = recordParticipation(&p, round, c.steps)
		}
		if d := float64(got) - c.want; d < -1e-6 || d > 1e-6 {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
