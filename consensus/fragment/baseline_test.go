package fragment

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func pairWithBaseline(t *testing.T) (fast, slow *peer) {
	t.Helper()
	fast, slow = pair(t, 256, 1, 1e-3)
	for range 3 {
		fast.exchange(slow, 0.5, 4)
	}
	if slow.stores[0].baselines[0].groups == nil || fast.stores[0].baselines[0].groups != nil {
		t.Fatal("only the answering peer should have a baseline")
	}
	return fast, slow
}

func TestAnUnusedBaselineIsFreed(t *testing.T) {
	fast, slow := pairWithBaseline(t)
	for range maxUnused + 1 {
		fast.exchange(slow, 0.5, 0)
	}
	if slow.stores[0].baselines[0].groups != nil {
		t.Error("the baseline remains although no neighbour is faster")
	}
}

func TestFetchedValuesDoNotCountAsProgress(t *testing.T) {
	fast, slow := pairWithBaseline(t)
	part := fast.run(protocol.Task{Op: protocol.OpRead}).Data
	slow.run(protocol.Task{Op: protocol.OpWrite, Data: part})
	before := slices.Clone(fast.x)
	fast.exchange(slow, 0.5, 8)
	if !sameBits(fast.x, before) || !sameBits(slow.x, before) {
		t.Errorf("equal peers moved by %v and %v", distance(fast.x, before), distance(slow.x, before))
	}
}

func TestProgressMadeLongAloneIsNotMultiplied(t *testing.T) {
	fast, slow := pairWithBaseline(t)
	for i := range slow.x {
		slow.x[i] += 0.5
	}
	before := slices.Clone(fast.x)
	apart := distance(slow.x, before)
	for range 4 {
		fast.exchange(slow, 0.5, 8)
	}
	if moved := distance(fast.x, before) / apart; moved < 0.4 || moved > 0.6 {
		t.Errorf("moved %.2f of the distance, want half", moved)
	}
}
