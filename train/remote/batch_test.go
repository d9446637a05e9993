package remote

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// increment adds 1 to each range in a batch, and returns how often the client was read.
func increment(t *testing.T, p pair, announced, ranges []vec.Range) int {
	t.Helper()
	before, _ := p.Waits()
	check(t, p.Batch(announced, func() error {
		for _, r := range ranges {
			x, err := p.Open(r.Lo, r.Hi)
			if err != nil {
				return err
			}
			for i := range x {
				x[i]++
			}
			check(t, p.Commit(r.Lo, x))
		}
		return nil
	}))
	after, _ := p.Waits()
	return after - before
}

func TestABatchIsReadOnceForEachSlot(t *testing.T) {
	const part = slotBytes / 4 / 3
	model := []tensor.Spec{{Name: "w", Shape: []int{6 * part}, Type: tensor.F32}}
	var ranges []vec.Range
	for _, i := range []int{4, 0, 4, 2, 5, 1, 0} {
		ranges = append(ranges, vec.Range{Lo: i * part, Hi: (i + 1) * part})
	}
	for asynchronous, want := range map[bool]int{false: 2, true: 1} {
		p := connect(t, Message{Parameters: Copied, Tensors: model, InPlace: true, Asynchronous: asynchronous})
		p.beginTurn(t)
		if got := increment(t, p, ranges, ranges); got != want {
			t.Errorf("asynchronous %t: got %d reads, want %d", asynchronous, got, want)
		}
		p.endTurn(t)
	}
}

func TestABatchChangesWhatSingleCallsWould(t *testing.T) {
	const seed, part = 1, slotBytes / 8
	model := []tensor.Spec{
		{Name: "a", Shape: []int{part + 3}, Type: tensor.BF16},
		{Name: "b", Shape: []int{3*part - 3}, Type: tensor.F32},
	}
	parts := []vec.Range{
		{Lo: 0, Hi: 7}, {Lo: 7, Hi: part + 9}, {Lo: part + 9, Hi: 4*part - 1}, {Lo: 4*part - 1, Hi: 4 * part},
	}
	everyClient(t, model, func(t *testing.T, p pair) {
		t.Helper()
		random, want := rand.New(rand.NewPCG(seed, 0)), make([]float32, 4*part)
		var ranges, announced []vec.Range
		for range 12 {
			r := parts[random.IntN(len(parts))]
			if ranges = append(ranges, r); random.IntN(4) > 0 {
				announced = append(announced, r)
			}
			for i := r.Lo; i < r.Hi; i++ {
				want[i]++
			}
		}
		p.beginTurn(t)
		increment(t, p, announced, ranges)
		p.endTurn(t)
		p.beginTurn(t)
		got, err := p.Params()
		check(t, err)
		p.endTurn(t)
		if !slices.Equal(got, want) {
			t.Errorf("seed %d: wrong parameters after %v, announced as %v", seed, ranges, announced)
		}
	})
}

func TestRangesOfOneSlotCanBeOpenTogether(t *testing.T) {
	model := []tensor.Spec{{Name: "w", Shape: []int{30}, Type: tensor.F32}}
	p := connect(t, Message{Parameters: Copied, Tensors: model, InPlace: true})
	p.beginTurn(t)
	check(t, p.Batch([]vec.Range{{Lo: 20, Hi: 30}, {Hi: 10}}, func() error {
		last, err := p.Open(20, 30)
		if err != nil || !p.Resident(20, 30) || !p.Resident(0, 10) || p.Resident(10, 20) {
			t.Fatalf("the wrong ranges are resident; error %v", err)
		}
		first, err := p.Open(0, 10)
		check(t, err)
		first[0], last[9] = 1, 2
		check(t, p.Commit(20, last))
		return p.Commit(0, first)
	}))
	if p.Resident(0, 10) {
		t.Error("a range is resident after its batch")
	}
	got, err := p.Params()
	check(t, err)
	if p.endTurn(t); got[0] != 1 || got[29] != 2 {
		t.Errorf("the client has %v", got)
	}
}
