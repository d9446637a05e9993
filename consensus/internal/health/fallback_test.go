package health

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// check passes a block that starts from a model whose parameter equals its position.
func check(f *Fallback, position int, s protocol.Stability) *protocol.Diverged {
	x := []float32{float32(position)}
	return f.Check(protocol.Trained{Params: x, Steps: 1, Stability: s}, x, float64(position), 1)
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
		params, position := f.Take()
		age := last - int(position)
		if float64(params[0]) != position || age < min(last, fallbackSteps) || age >= 2*fallbackSteps {
			t.Errorf("block %d falls back on %v at %v", last, params, position)
		}
		for range fallbackSteps + 1 { // a neighbour's damaged model is mixed in
			check(f, 99, protocol.Raised)
		}
		if _, again := f.Take(); again != position {
			t.Errorf("block %d falls back on %v, and then on %v", last, position, again)
		}
	}
}

func TestThereIsNoFallbackWithoutAGain(t *testing.T) {
	f := &Fallback{}
	check(f, 0, protocol.Raised)
	check(f, 1, protocol.AsWritten)
	if params, _ := f.Take(); params != nil {
		t.Errorf("falls back on %v", params)
	}
}

func TestTheFallbackIsOneLongBlockOld(t *testing.T) {
	f, x := &Fallback{}, []float32{1}
	for block := range 8 {
		f.Check(protocol.Trained{Params: x, Steps: 25, Stability: protocol.Raised}, x, float64(25*block), 1)
	}
	if _, position := f.Take(); position != 150 {
		t.Errorf("the block from 175 falls back on %v, want 150", position)
	}
}
