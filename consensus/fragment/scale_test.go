package fragment

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestScalesIncreaseAndRoundUp(t *testing.T) {
	for s := scale(1); s < math.MaxUint8; s++ {
		if ratio := (s + 1).step() / s.step(); ratio <= 1 || ratio > 1.25 {
			t.Errorf("scale %d: the next step is %v times as large", s, ratio)
		}
		if same, next := scaleFor(s.step()), scaleFor(1.001*s.step()); same != s || next != s+1 {
			t.Errorf("scale %d: its step gives %d, and a larger one %d", s, same, next)
		}
	}
}

func TestStepsBeyondTheRangeAreClamped(t *testing.T) {
	for step, want := range map[float32]scale{0: 1, 1e-30: 1, 1: 176, 1e30: 255, float32(math.Inf(1)): 255} {
		if got := scaleFor(step); got != want {
			t.Errorf("step %v: scale %d, want %d", step, got, want)
		}
	}
}

// Rounding up must not cancel a decrease: a step that stays too coarse hides all differences.
func TestScalesFollowTheDifferences(t *testing.T) {
	for s := scale(10); s < 240; s++ {
		if small, large := s.afterDecoding(1), s.afterDecoding(maxDifference); small >= s || large <= s {
			t.Errorf("scale %d: %d after a small difference, %d after a large one", s, small, large)
		}
		if next := s.afterSample(0); next.step() < grow*s.step() {
			t.Errorf("scale %d: %d after a failure that the sample does not explain", s, next)
		}
		for largest := range int32(9) {
			if need := float32(largest) * s.step(); maxDifference*s.afterDecoding(largest).step() < 1.4*need {
				t.Errorf("scale %d: no margin for a difference of %d steps", s, largest)
			}
		}
	}
}

func TestEachClassHasItsOwnScales(t *testing.T) {
	a, b := pair(t, 256, 1, 1e-3)
	a.exchange(b, 0.5, 0)
	for class, want := range []int{1 + askBytes, 1, 1} {
		if got := len(a.run(protocol.Task{Op: protocol.OpEncode, Class: class}).Data); got != want {
			t.Errorf("class %d: an ask of %d bytes, want %d", class, got, want)
		}
	}
}

func TestANearNeighbourDoesNotResetScales(t *testing.T) {
	a, distant := pair(t, 256, 1, 0.1)
	a.exchange(distant, 0.5, 0)
	learned, twin := a.stores[0].scales[0][0], newPeer(t, slices.Clone(a.x))
	for range 3 {
		twin.exchange(a, 0.5, 0)
	}
	if got := a.stores[0].scales[0][0]; got != learned {
		t.Errorf("scale %d, want %d", got, learned)
	}
}

func TestEqualGroupsCostOneByteInAnAnswer(t *testing.T) {
	a, b := pair(t, 256, 1, 0)
	a.exchange(b, 0.5, 0)
	if got := b.run(moveTask(protocol.OpAnswer, 0, a.ask(0), 0.5)).Data; !slices.Equal(got, []byte{tagEqual}) {
		t.Errorf("answer %x", got)
	}
}

func TestNearestRoundingLeavesNoPeerCloserToItsOwnValues(t *testing.T) {
	for nearest, want := range map[bool]float64{false: 0.09, true: 0} {
		a, b := pair(t, 8*smallSize, 1, 1e-2)
		first, second := slices.Clone(a.x), slices.Clone(b.x)
		for range 4 { // the first exchanges find the scales
			copy(a.x, first)
			copy(b.x, second)
			ask := a.run(protocol.Task{Op: protocol.OpEncode}).Data
			answer := b.run(protocol.Task{Op: protocol.OpAnswer, Data: ask, Share: 0.5, Limit: 100, Nearest: nearest}).Data
			a.run(protocol.Task{Op: protocol.OpApply, Data: answer, Share: 0.5, Limit: 100})
		}
		var left, all float64
		for i := range smallSize {
			left += float64((a.x[i] - b.x[i]) * (first[i] - second[i]))
			all += float64((first[i] - second[i]) * (first[i] - second[i]))
		}
		if math.Abs(left/all-want) > 0.03 {
			t.Errorf("nearest %t: %.3f of the difference is left, want %v", nearest, left/all, want)
		}
	}
}
