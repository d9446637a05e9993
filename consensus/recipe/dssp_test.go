package recipe

import (
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Between the bounds a peer waits only for an estimate that is due, and for a quarter of its block at most.
func TestWaitBetweenTheBounds(t *testing.T) {
	for name, c := range map[string]struct {
		age, theirs protocol.Duration
		gap         int
		until       protocol.Time // 0: no wait
	}{
		"within gap_min":     {290, 300, 1, 0},
		"due":                {290, 300, 2, 1025},
		"slightly overdue":   {310, 300, 4, 1025},
		"not due":            {200, 300, 4, 0},
		"long overdue":       {590, 300, 2, 0},
		"unknown block time": {0, 0, 2, 0},
		"beyond gap_max":     {0, 300, 5, protocol.Never},
	} {
		published := func() *engine.Machine {
			m, _ := restore(Options{Recipe: "dssp", GapMin: 1, GapMax: 4}, protocol.State{Round: 10}, c.theirs)
			m.Step(900, protocol.Wake{})
			n := m.Neighbour("b")
			n.Replica, n.Arrived = protocol.Estimate{Seq: 1, Round: uint64(10 - c.gap), Work: 1}, 1000-protocol.Time(c.age)
			m.Step(1000, protocol.Trained{Block: 1, Steps: 1, Params: []float32{0}})
			return m
		}
		m := published()
		if m.Waiting() != (c.until != 0) || m.Waiting() && m.Wake() != c.until {
			t.Errorf("%s: waiting %t, wakes at %d, want a wait until %d", name, m.Waiting(), m.Wake(), c.until)
		}
		if m.Step(1025, protocol.Wake{}); m.Waiting() != (c.until == protocol.Never) {
			t.Errorf("%s: waiting %t after the timeout", name, m.Waiting())
		}
		m = published()
		next := protocol.Estimate{Seq: 2, Round: uint64(11 - c.gap), Params: []float32{0}}
		if m.Step(1001, protocol.Received{From: "b", Message: next}); m.Waiting() {
			t.Errorf("%s: still waits after the estimate arrived", name)
		}
	}
}

// A peer skips towards the leading neighbour, within max_skip and gap_max. A peer that was disconnected skips all the
// way.
func TestSkipTarget(t *testing.T) {
	for _, c := range []struct {
		rounds []uint64
		want   uint64
	}{
		{nil, 10},
		{[]uint64{10, 12}, 12},
		{[]uint64{9, 14}, 13}, // max_skip 3
		{[]uint64{7, 12}, 12},
		{[]uint64{6, 12}, 11}, // 7 finished, gap_max 4
		{[]uint64{3, 12}, 10}, // never backwards
		{[]uint64{3, 99}, 99},
	} {
		o := Options{Recipe: "dssp", GapMin: 1, GapMax: 4}
		m, rule := restore(o, protocol.State{Round: 10}, make([]protocol.Duration, len(c.rounds))...)
		for i, round := range append(c.rounds, 1000) { // the last neighbour is not live
			m.Neighbours()[i].Replica = protocol.Estimate{Seq: 1, Round: round}
		}
		m.SkipTo(rule.(*dssp).skipTarget(m, 3))
		if m.Round() != c.want {
			t.Errorf("neighbours in %v: round %d, want %d", c.rounds, m.Round(), c.want)
		}
	}
}
