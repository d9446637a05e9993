package main

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/sim"
)

func mustSimulate(t *testing.T, j job, change func(*sim.Config)) result {
	t.Helper()
	r, err := j.simulate(change)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// withFragments lets keep decide which fragment messages are sent.
func withFragments(keep func(from consensus.Peer, f consensus.Fragment) bool) func(*sim.Config) {
	return func(c *sim.Config) {
		c.Filter = func(from consensus.Peer, effects []consensus.Effect) (kept []consensus.Effect) {
			for _, e := range effects {
				send, _ := e.(consensus.Send)
				if f, ok := send.Message.(consensus.Fragment); !ok || keep(from, f) {
					kept = append(kept, e)
				}
			}
			return kept
		}
	}
}

// neededEnding returns the seconds of two compact exchanges and one patch.
func (j job) neededEnding() float64 { return (2*2.45 + 4.16) * float64(j.params) / (j.mbit * 1e6) }

func TestTheEndingTakesLittleMoreThanItsBytes(t *testing.T) {
	testkit.Study(t)
	for _, j := range []job{
		{params: 82e6, steps: 30, peers: 2, step: 2.5, mbit: 20},
		{params: 82e6, steps: 30, peers: 4, step: 2.5, mbit: 20},
		{params: 82e6, steps: 30, peers: 4, step: 2.5, mbit: 100},
		{params: 1e9, steps: 200, peers: 5, step: 4, mbit: 20},
	} {
		r := mustSimulate(t, j, nil)
		if r.ending > 1.3*j.neededEnding() {
			t.Errorf("%+v: the ending takes %.1f s, and its bytes %.1f s", j, r.ending, j.neededEnding())
		}
	}
}

func TestTheEndingNeedsNoNeighbourToPassPartsOn(t *testing.T) {
	j := job{params: 9e6, steps: 30, peers: 4, step: 2.5, mbit: 2}
	relayed := mustSimulate(t, j, nil)
	// A released agent announces no part. A faulty one may announce parts and never send them.
	for _, withheld := range []protocol.FragmentKind{protocol.FragmentAccept, protocol.FragmentPart} {
		fetches := map[consensus.Peer]bool{}
		r := mustSimulate(t, j, withFragments(func(from consensus.Peer, f consensus.Fragment) bool {
			fetches[from] = fetches[from] || f.Kind == protocol.FragmentFetch
			return !fetches[from] || f.Kind != withheld
		}))
		if ratio := r.ending / relayed.ending; ratio < 1.4 || ratio > 2 { // the source sends three copies
			t.Errorf("without messages of kind %d, the ending takes %.2f times as long", withheld, ratio)
		}
	}
}

func TestTheEstimateIsCloseToTheSimulation(t *testing.T) {
	for _, mbit := range []float64{2, 10, 100} {
		j := job{params: 9e6, steps: 256, peers: 4, step: 2.5, mbit: mbit}
		r := mustSimulate(t, j, nil)
		f, err := j.estimate()
		if err != nil || math.Abs(f.Speedup/r.speedup-1) > 0.15 {
			t.Errorf("%+v: estimated %+v, %v; simulated %+v", j, f, err, r)
		}
	}
}
