package consensus

import (
	"testing"

	"github.com/starling-ml/starling/internal/seed"
)

// waitsOf runs a clique of five and returns the longest wait of peer a after a warm-up, in beats of 1000.
func waitsOf(t *testing.T, recipe string, step func(p Peer, block uint64) Duration, change func(w *network)) float64 {
	t.Helper()
	w := newNetwork(t, ring(5, 2), Options{Recipe: recipe}, nil)
	w.step = step
	if change != nil {
		change(w)
	}
	longest := Duration(0)
	w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			if mixed, ok := e.(Mixed); ok && p == "a" && !mixed.MidBlock && w.now > 20_000 {
				longest = max(longest, mixed.Waited)
			}
		}
	}
	w.run(60_000)
	return float64(longest) / 1000
}

// Peers of similar speed wait for each other, which lowers the age of mixed estimates.
func TestAutoMixesRecentEstimates(t *testing.T) {
	age := func(recipe string) float64 {
		w := newNetwork(t, ring(8, 2), Options{Recipe: recipe}, nil)
		w.step = jitter(3, nil)
		sum, count := 0.0, 0.0
		w.check = func(_ Peer, _ *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				if mixed, ok := e.(Mixed); ok && w.now > 10_000 {
					for _, s := range mixed.Used {
						sum, count = sum+float64(s.Age), count+1
					}
				}
			}
		}
		w.run(60_000)
		return sum / count
	}
	auto, pulse := age("auto"), age("pulse")
	t.Logf("mean age in a step of 1000: auto %.0f, pulse %.0f", auto, pulse)
	if auto > 0.7*pulse {
		t.Errorf("estimates that auto mixes are %.0f old, and those of pulse %.0f", auto, pulse)
	}
}

// A straggler is not waited for, nor is a peer that is only somewhat slower.
func TestAutoWaitsForNoStraggler(t *testing.T) {
	slow := func(factor float64) func(p Peer, _ uint64) Duration {
		return func(p Peer, _ uint64) Duration {
			if p == "e" {
				return Duration(1000 * factor)
			}
			return 1000
		}
	}
	if got := waitsOf(t, "auto", slow(10), nil); got > 0.05 {
		t.Errorf("one peer ten times slower: a waits %.2f beats", got)
	}
	if got := waitsOf(t, "auto", slow(1.8), nil); got > 0.05 {
		t.Errorf("one peer 1.8 times slower: a waits %.2f beats", got)
	}
}

// A silent neighbour on a live link is waited for during at most two beats.
func TestAutoStopsWaitingForASilentPeer(t *testing.T) {
	got := waitsOf(t, "auto", func(Peer, uint64) Duration { return 1000 }, func(w *network) {
		w.loseSilently = func(from, _ Peer) bool { return from == "e" && w.now > 15_500 }
	})
	if got > 0.05 {
		t.Errorf("five beats after a peer fell silent a still waits %.2f beats", got)
	}
}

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

// On a slow link, a slow peer's block is long enough to reach the optimum. Eight times its update would overshoot.
func TestAutoDoesNotOvershootOnSlowLinks(t *testing.T) {
	w := newNetwork(t, ring(3, 1), Options{Recipe: "auto"}, nil)
	w.step, w.sending = jitter(1, map[Peer]float64{"c": 10}), 200_000
	w.latency = func(Peer, Peer) Duration { return w.sending }
	w.run(1_000_000) // measures the link
	w.learn = towards(0.2, map[Peer][]float32{"a": {0}, "b": {0}, "c": {0}})
	lowest := float32(1)
	w.check = func(_ Peer, m *Machine, _ Event, _ []Effect) { lowest = min(lowest, m.engine.Last().Params[0]) }
	if w.run(5_000_000); lowest < -1.5 || lowest > 0.01 {
		t.Errorf("on the way from 1 to 0, the lowest published value was %v", lowest)
	}
}
