package exchange

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

// overlapping returns peers whose turns are limited by time. Their small model counts as one that has many fragments.
func overlapping(t *testing.T, readable bool, options ...func(int, *peer)) *network {
	w := newNetwork(t, "full", 3, slices.Insert(options, 0, func(_ int, p *peer) {
		p.readable, p.taskTime = readable, ms/2
	})...)
	for _, p := range w.peers {
		p.large = true
	}
	return w
}

func (p *peer) exchanges() (weight float64) {
	for _, mixed := range only[protocol.Mixed](p.log) {
		for _, s := range mixed.Used {
			weight += float64(s.Weight)
		}
	}
	return weight
}

func TestTasksDuringBlocksKeepTheMean(t *testing.T) {
	w := overlapping(t, true, func(i int, p *peer) { p.step = 100*ms + protocol.Duration(i)*3*ms })
	mean := w.mean()
	w.run(10 * second)
	for _, p := range w.peers {
		p.handle(protocol.Finish{})
	}
	w.run(10 * second)
	for i, v := range w.mean() {
		if math.Abs(v-mean[i]) > 1e-5 {
			t.Fatalf("the mean of value %d has moved from %v to %v", i, mean[i], v)
		}
	}
	within(t, "variance", w.variance(), 0, 1e-3)
	for _, p := range w.peers {
		if !p.stopped || !slices.ContainsFunc(only[protocol.Access](p.log), overlaps) {
			t.Errorf("%s has stopped: %t, or has run no task during a block", p.setup.Self, p.stopped)
		}
	}
}

func overlaps(a protocol.Access) bool { return a.Overlaps }

func TestNoTaskReadsAFragmentBeforeItsMove(t *testing.T) {
	w := overlapping(t, true, learning, func(_ int, p *peer) { p.taskTime = ms / 20 })
	w.run(10 * second)
	for _, p := range w.peers {
		due := map[int]bool{}
		for _, a := range only[protocol.Access](p.log) {
			for _, task := range a.Tasks {
				if due[task.Index] != (task.Op == protocol.OpMove) {
					t.Fatalf("%s: operation %d on a fragment whose move is due: %t", p.setup.Self, task.Op, due[task.Index])
				}
				due[task.Index] = a.Overlaps && task.Op != protocol.OpEncode
			}
		}
	}
}

func TestTasksDuringBlocksPayForMoreExchanges(t *testing.T) {
	var perPause [2]float64
	for i, readable := range []bool{false, true} {
		w := overlapping(t, readable, learning)
		w.run(30 * second)
		within(t, "pause", float64(w.peers[0].paused)/float64(30*second), 0.015, 0.03)
		perPause[i] = w.peers[0].exchanges() / float64(w.peers[0].paused)
	}
	within(t, "exchanges per pause", perPause[1]/perPause[0], 1.3, 1.7) // here a move takes as long as any task
}

func TestTheTurnRunsTheTasksThatTheBlockCouldNot(t *testing.T) {
	w := overlapping(t, true)
	w.peers[1].busy = true
	w.run(10 * second)
	within(t, "variance", w.variance(), 0, 1e-3)
}

func TestASlowPeerAndASmallModelRunNoTaskDuringBlocks(t *testing.T) {
	w := overlapping(t, true, func(i int, p *peer) { p.step *= protocol.Duration(1 + 3*(i/2)) })
	w.peers[0].large = false
	w.run(2 * second)
	for _, p := range w.peers {
		p.log = nil
	}
	w.run(5 * second)
	for i, p := range w.peers {
		if got := slices.ContainsFunc(only[protocol.Access](p.log), overlaps); got != (i == 1) {
			t.Errorf("peer %d runs tasks during blocks: %t", i, got)
		}
	}
}

func TestALargeModelBeginsWithinItsBudgetAndInSmallBatches(t *testing.T) {
	s := newScript(t, 1)
	s.config.Params = 500_000_000
	s.Machine = New(s.config)
	s.outcome.Decoded = 0 // as in the first exchange of each fragment
	s.do(protocol.Wake{})
	s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentStatus})
	s.neighbours[0].window = protocol.MaxFragments
	encoded := 0
	for range 10 {
		s.at = s.at.Add(scriptStep)
		s.do(protocol.Trained{Block: s.block, Steps: 1, Device: protocol.Device{Readable: true}})
		for _, a := range only[protocol.Access](s.log) {
			if a.Overlaps {
				within(t, "values of a batch", float64((len(a.Tasks)-1)*s.layout.Size), 0, maxBatch)
			}
		}
		s.do(protocol.MixTook{Duration: 1})
	}
	for _, f := range s.fragments {
		if f.ask != nil {
			encoded++
		}
	}
	within(t, "asks in ten blocks of 100 ms", float64(encoded), 30, 50)
}
