package exchange

import (
	"fmt"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestAFastJoinerKeepsItsTraining(t *testing.T) {
	w := newNetwork(t, "full", 2, joining, learning)
	w.peers[0].step, w.lose = 400*ms, losing(protocol.FragmentOffer)
	w.run(10 * second)
	w.lose, w.peers[0].drift, w.peers[1].drift = nil, 0, 0
	want := w.peers[1].progress()
	w.run(60 * second)
	within(t, "progress", w.peers[1].progress(), 0.95*want, want)
}

func TestAPausedPeerDoesNotUndoProgress(t *testing.T) {
	for _, finishes := range []bool{false, true} {
		w := newNetwork(t, "full", 3, learning)
		w.run(2 * second)
		w.peers[2].pause(120 * second)
		if w.run(119 * second); finishes {
			w.peers[2].handle(protocol.Finish{})
		}
		w.run(20 * second)
		blocks := float64(w.peers[0].blocks)
		within(t, fmt.Sprint("progress if the peer finishes: ", finishes), w.peers[0].progress(), 0.95*blocks, 1.05*blocks)
		within(t, "progress of the paused peer", w.peers[2].progress(), 0.7*blocks, 1.05*blocks)
	}
}

func TestTheLaterCheckpointPrevails(t *testing.T) {
	for later := range 2 {
		for _, earlier := range []protocol.State{{}, {Join: true}, {Round: 10, Steps: 10}} {
			w := newNetwork(t, "full", 2)
			p, q := w.peers[later], w.peers[1-later]
			p.Machine, q.Machine = Restore(p.setup, protocol.State{Round: 500, Steps: 500}), Restore(q.setup, earlier)
			shift(p.x, 0.5)
			w.run(5 * second)
			within(t, fmt.Sprintf("progress of peer %d from round %d", 1-later, earlier.Round), q.progress(), 480, 510)
		}
	}
}

func TestBothSidesOfAPartitionKeepTheirWork(t *testing.T) {
	w := newNetwork(t, "full", 2)
	p := w.peers[1]
	w.run(2 * second)
	p.link(false)
	w.run(60 * second)
	shift(p.x, 0.1)
	p.link(true)
	w.run(10 * second)
	within(t, "progress", w.peers[0].progress(), 40, 60)
}

// A restored peer trains for a while before its links come up.
func TestAPeerThatTrainsBeforeItsLinksReturnIsStillBehind(t *testing.T) {
	w := newNetwork(t, "full", 2, learning)
	w.run(5 * second)
	w.peers[1].link(false)
	w.peers[1].pause(23 * second)
	w.run(30 * second)
	w.peers[1].link(true)
	w.run(5 * second)
	within(t, "progress per step", w.peers[0].progress()/float64(w.peers[0].steps), 0.95, 1.05)
}
