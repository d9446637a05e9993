package fragment

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// overlap runs a task during a block.
func (p *peer) overlap(task protocol.Task) protocol.Outcome {
	p.t.Helper()
	var done protocol.Accessed
	before := slices.Clone(p.x)
	for _, store := range p.stores {
		done, _ = store.Run(Vector(p.x), protocol.Access{Tasks: []protocol.Task{task}, Overlaps: true})
	}
	if !sameBits(p.x, before) {
		p.t.Fatalf("operation %d changed the parameters during a block", task.Op)
	}
	return done.Outcomes[0]
}

func TestAnExchangeDuringBlocksEndsAsOneBetweenThem(t *testing.T) {
	a, b := pair(t, 2100, 1, 0.01)
	wantA, wantB := pair(t, 2100, 1, 0.01)
	for range 3 {
		wantA.exchange(wantB, 0.25, 0)
		for i := range NewLayout(len(a.x)).Count {
			ask := a.overlap(protocol.Task{Op: protocol.OpEncode, Index: i})
			answer := b.overlap(moveTask(protocol.OpAnswer, i, ask.Data, 0.75))
			a.overlap(moveTask(protocol.OpApply, i, answer.Data, answer.Rest))
			clear(ask.Data) // the driver reuses them
			clear(answer.Data)
			for _, p := range []*peer{a, b} {
				p.run(protocol.Task{Op: protocol.OpCheck, Index: i}) // as a checkpoint does
				p.run(protocol.Task{Op: protocol.OpMove, Index: i})
				p.run(protocol.Task{Op: protocol.OpMove, Index: i})
			}
		}
	}
	if !sameBits(a.x, wantA.x) || !sameBits(b.x, wantB.x) {
		t.Error("the parameters differ")
	}
	if spare := len(a.stores[0].spare); spare != 1 {
		t.Errorf("%d moves are kept for reuse, want 1", spare)
	}
}

// A peer may seem slow during its first steps. The baseline from then must neither keep its exchanges in its turns, nor
// count a postponed move as progress.
func TestAMoveDuringABlockDropsTheBaseline(t *testing.T) {
	fast, slow := pairWithBaseline(t)
	got := slow.overlap(moveTask(protocol.OpAnswer, 0, fast.ask(0), 0.5))
	if kept := slow.stores[0].baselines[0].groups != nil; got.Fault != 0 || kept {
		t.Errorf("fault %d, baseline kept: %v", got.Fault, kept)
	}
}

func TestSomeTasksWaitForTheEndOfTheBlock(t *testing.T) {
	for name, prepare := range map[string]func(p *peer, answer protocol.Task) protocol.Task{
		"a value is not finite for now": func(p *peer, answer protocol.Task) protocol.Task {
			p.x[7] = float32(math.NaN())
			return answer
		},
		"the peer enlarges its progress": func(_ *peer, answer protocol.Task) protocol.Task {
			answer.Gain = 2
			return answer
		},
		"it writes": func(p *peer, _ protocol.Task) protocol.Task {
			return protocol.Task{Op: protocol.OpWrite, Data: make([]byte, 4*len(p.x))}
		},
	} {
		a, b := pair(t, 256, 1, 0.01)
		a.exchange(b, 0.5, 0)
		got := b.overlap(prepare(b, moveTask(protocol.OpAnswer, 0, a.ask(0), 0.5)))
		if !reflect.DeepEqual(got, protocol.Outcome{Fault: protocol.FaultBusy}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
