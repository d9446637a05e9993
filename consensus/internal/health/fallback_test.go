package health

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// check passes a block that starts from a model whose parameter equals its position.
func check(f *Fallback, position int, s protocol.Stability) *protocol.Diverged {
	x := []float32{float32(position)}
	return f.Check(protocol.Trained{Params: x, Steps: 1, Advance: 1, Stability: s}, x, float64(position), 1)
}

func TestTheFallbackIsAFewStepsOld(t *testing.T) {
	for last := range 20 {
		f := &Fallback{}
		for position := range last {
			if fault := check(f, position, protocol.Raised); fault != nil {
				t.Fatal(fault)
			}
		}
		if check(f, last, protocol.Unstable) == nil {
			t.Fatal("an unstable block passes")
		}
		params, position := f.Take(float64(last))
		age := last - int(position)
		if float64(params[0]) != position || age < min(last, fallbackSteps) || age >= 2*fallbackSteps {
			t.Errorf("block %d falls back on %v at %v", last, params, position)
		}
		for range fallbackSteps + 1 { // a neighbour's damaged model is mixed in
			check(f, last, protocol.Raised)
		}
		if _, again := f.Take(float64(last)); again != position {
			t.Errorf("block %d falls back on %v, and then on %v", last, position, again)
		}
	}
}

func TestThereIsNoFallbackWithoutAGain(t *testing.T) {
	f := &Fallback{}
	check(f, 0, protocol.Raised)
	check(f, 1, protocol.AsWritten)
	if params, _ := f.Take(1); params != nil {
		t.Errorf("falls back on %v", params)
	}
}

func TestTheFallbackIsOneLongBlockOld(t *testing.T) {
	f, x := &Fallback{}, []float32{1}
	for block := range 8 {
		f.Check(protocol.Trained{Params: x, Steps: 25, Advance: 25, Stability: protocol.Raised}, x, float64(25*block), 1)
	}
	if _, position := f.Take(175); position != 150 {
		t.Errorf("the block from 175 falls back on %v, want 150", position)
	}
}

func TestTheFallbackTakesBackOnlyThePeersOwnSteps(t *testing.T) {
	const gain = 10
	for lead, want := range map[float64]bool{0: true, minLag: true, 100: false} {
		f, x := &Fallback{}, []float32{1}
		done := protocol.Trained{Params: x, Steps: 1, Advance: gain, Stability: protocol.Raised}
		for step := range 7 {
			f.Check(done, x, float64(gain*step), 1)
		}
		done.Advance = 1 // the gain has just dropped
		f.Check(done, x, 7*gain, 1)
		if params, _ := f.Take(7*gain + lead); (params != nil) != want {
			t.Errorf("the neighbours have added %v steps, and the fallback is %v", lead, params)
		}
	}
}
