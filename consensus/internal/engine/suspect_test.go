package engine

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// firstSuspect feeds a peer at {10, 10}, whose updates have length 0.1, one estimate of neighbour b after another. It
// returns the number of the first one that makes b a suspect, or 0.
func firstSuspect(t *testing.T, estimates ...[]float32) int {
	t.Helper()
	m := newMachine(3, Settings{})
	m.guard.updateLength = 0.1
	for i, params := range estimates {
		m.model.params = []float32{10, 10}
		m.Step(0, protocol.Received{From: "b", Message: protocol.Estimate{Seq: uint64(i + 1), Degree: 2, Params: params}})
		own := protocol.Estimate{Seq: uint64(i + 1), Degree: 2, Params: m.model.params}
		m.Step(0, protocol.Received{From: "c", Message: own})
		m.MixMidBlock()
		if suspects := m.effects[len(m.effects)-1].(protocol.Mixed).Suspects; suspects != nil {
			if !slices.Equal(suspects, []protocol.Peer{"b"}) {
				t.Fatalf("suspects are %v", suspects)
			}
			return i + 1
		}
	}
	return 0
}

func TestSuspects(t *testing.T) {
	repeated := func(n int, x ...float32) [][]float32 { return slices.Repeat([][]float32{x}, n) }
	for name, c := range map[string]struct {
		estimates [][]float32
		want      int
	}{
		"flipped signs":    {repeated(1, -10, -10), 1},
		"stays far away":   {repeated(50, 30, 0), outlierLimit},
		"stays near":       {repeated(50, 11, 9), 0},
		"starts from zero": {slices.Concat(repeated(20, 0, 0), repeated(1, 10, 10), repeated(20, 0, 0)), 0},
	} {
		if got := firstSuspect(t, c.estimates...); got != c.want {
			t.Errorf("%s: suspect at estimate %d, want %d", name, got, c.want)
		}
	}
}
