package consensus

import (
	"math"
	"testing"
)

// influenceOf returns a peer's mean influence on its neighbours at the end of a run.
func influenceOf(t *testing.T, o Options, peer Peer) float64 {
	sum, count := 0.0, 0
	w := newNetwork(t, ring(8, 2), o, nil)
	w.step = jitter(3, map[Peer]float64{"d": 10})
	w.check = func(p Peer, _ *Machine, _ Event, effects []Effect) {
		for _, e := range effects {
			mixed, ok := e.(Mixed)
			if !ok || p == peer || w.now < 150_000 {
				continue
			}
			for _, s := range mixed.Influence {
				if s.Peer == peer {
					sum, count = sum+s.Value, count+1
				}
			}
		}
	}
	w.run(200_000)
	return sum / float64(count)
}

// Influence reveals that mix fresh excludes a slow peer, which the consensus distance does not.
func TestInfluenceRevealsSilentExclusion(t *testing.T) {
	fresh := influenceOf(t, Options{Recipe: "quorum", Mix: Fresh, Weights: Constant}, "d")
	latest := influenceOf(t, Options{Recipe: "quorum", Weights: Constant}, "d")
	pulse := influenceOf(t, Options{Recipe: "pulse"}, "d")
	fair := influenceOf(t, Options{Recipe: "dpsgd"}, "d")
	if !(fresh < latest && latest < pulse && pulse < fair*1.3) {
		t.Errorf("shares of the slow peer: fresh %.3f, latest %.3f, pulse %.3f, dpsgd %.3f", fresh, latest, pulse, fair)
	}
	if math.Abs(fair-0.2) > 0.02 { // one of five in every mix
		t.Errorf("share under dpsgd is %.3f, want 0.2", fair)
	}
	if fresh > fair/2 {
		t.Errorf("fresh %.3f is not clearly less than dpsgd %.3f", fresh, fair)
	}
}
