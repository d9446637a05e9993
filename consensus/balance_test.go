package consensus

import (
	"testing"

	"github.com/starling-ml/starling/internal/seed"
)

// drifting returns a network under auto in which every local step adds 1/1000 to the first parameter. A peer with
// steps of 1000 that trains alone advances by 1 in a time of 1e6.
func drifting(t *testing.T, reach int, steps ...Duration) *network {
	t.Helper()
	w := newNetwork(t, ring(len(steps), reach), Options{Recipe: "auto"}, nil)
	w.step = func(p Peer, _ uint64) Duration { return steps[p[0]-'a'] }
	w.learn = func(_ Peer, x []float32, steps int) { x[0] += float32(steps) / 1000 }
	return w
}

// advanceOf runs the network on and returns how fast a peer's model advances, relative to steps of 1000.
func advanceOf(w *network, p Peer, from, to Time) float64 {
	w.run(from)
	before := w.peers[p].Params()[0]
	w.run(to)
	return float64(w.peers[p].Params()[0]-before) * 1e6 / float64(to-from)
}

func TestAutoAdvancesAtThePaceOfTheFastestPeer(t *testing.T) {
	for _, steps := range [][]Duration{
		{1000, 1000, 1000},
		{1000, 1100, 1150},
		{1000, 1000, 5000},
		{1000, 1500, 2500},
		{1000, 5000, 5000},
		{1000, 8000, 8000},
		{1000, 30000, 30000},
		{1000, 5000, 5000, 5000, 5000, 5000, 5000},
	} {
		w, r := drifting(t, len(steps)/2, steps...), seed.Stream(1, "jitter")
		// Jitter averages over the phase between the pulses of slow peers and the steps of fast ones.
		w.step = func(p Peer, _ uint64) Duration { return steps[p[0]-'a'] * Duration(95+r.IntN(11)) / 100 }
		got := advanceOf(w, "b", 100_000, 400_000)
		if got < 0.93 || got > 1.2 {
			t.Errorf("steps %v: the model advances %.2f times as fast as on the fastest peer alone", steps, got)
		}
	}
}

// Slow peers enlarge their updates only while a fast peer averages them.
func TestAutoStopsEnlargingUpdatesWhenTheFastPeerIsSilent(t *testing.T) {
	w := drifting(t, 1, 1000, 5000, 5000)
	w.loseSilently = func(from, _ Peer) bool { return from == "a" && w.now > 50_000 }
	if got := advanceOf(w, "b", 70_000, 400_000); got <= 0 || got > 0.22 {
		t.Errorf("peers with a fifth of the speed advance at %.2f", got)
	}
}

func TestARelayedStepTimeExpires(t *testing.T) {
	steps := []Duration{1000, 5000, 5000, 5000, 5000}
	w := drifting(t, 1, steps...)
	w.run(50_000)
	beat := func() float64 { return w.peers["c"].engine.Last().Weight }
	if beat() != 1100 {
		t.Errorf("two hops from the fast peer the beat is %v, want 1100", beat())
	}
	steps[0] = 5000
	if w.run(600_000); beat() < 4900 {
		t.Errorf("no peer is fast any more and the beat is %v, want 5000", beat())
	}
}
