package consensus

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/internal/test/property"
)

// mixedOf returns the mix among the effects.
func mixedOf(t testing.TB, effects []Effect) Mixed {
	t.Helper()
	for _, e := range effects {
		if m, ok := e.(Mixed); ok {
			return m
		}
	}
	t.Fatalf("nothing was mixed: %v", effects)
	return Mixed{}
}

// Neighbour b is fresh, c is stale, d has no replica and e is not live.
func TestMixSets(t *testing.T) {
	for name, c := range map[string]struct {
		o       Options
		used    []Peer
		missing []Peer
		fresh   int
	}{
		"latest":  {Options{Recipe: "quorum", Quorum: 1}, []Peer{"b", "c"}, []Peer{"d"}, 1},
		"fresh":   {Options{Recipe: "quorum", Quorum: 1, Mix: Fresh}, []Peer{"b"}, []Peer{"c", "d"}, 1},
		"backup":  {Options{Recipe: "backup", Mix: Latest, Fraction: 0.3}, []Peer{"b", "c"}, []Peer{"d"}, 1},
		"dpsgd":   {Options{Recipe: "dpsgd", Timeout: 10}, []Peer{"b"}, []Peer{"c", "d"}, 1},
		"barrier": {Options{Recipe: "barrier", Timeout: 10}, []Peer{"b"}, []Peer{"c", "d"}, 1},
	} {
		m := published(t, c.o)
		m.engine.Neighbour("d").Replica = Estimate{}
		m.Step(1000, Left{Peer: "e"})
		effects := deliver(m, 1001, "b")
		if m.Round() == 0 {
			effects = m.Step(1010, Wake{})
		}
		mixed := mixedOf(t, effects)
		var used []Peer
		fresh := 0
		for _, s := range mixed.Used {
			used = append(used, s.Peer)
			if s.Fresh {
				fresh++
			}
		}
		if !slices.Equal(used, c.used) || !slices.Equal(mixed.Missing, c.missing) || fresh != c.fresh {
			t.Errorf("%s: used %v, missing %v, %d fresh", name, used, mixed.Missing, fresh)
		}
	}
}

func TestInfluenceMatchesReference(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		root := rapid.Uint64().Draw(r, "seed")
		w := newNetwork(t, ring(6, 2), Options{Recipe: "quorum"}, nil)
		w.step = jitter(root, map[Peer]float64{"d": 5})
		share, own, last, some, period := map[Peer]float64{}, 0.0, Time(0), false, 0.0
		w.check = func(p Peer, m *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				mixed, ok := e.(Mixed)
				if !ok || p != "c" {
					continue
				}
				since, gain, self := float64(w.now-last), 1.0, 1.0
				if some {
					period += 0.2 * (since - period)
					gain = since / (since + 20*period)
				} else {
					period = since // the first block began at 0
				}
				last, some = w.now, true
				counts := map[Peer]float64{}
				for _, s := range mixed.Used {
					self -= float64(s.Weight)
					counts[s.Peer] = float64(s.Weight) / (1 + max(0, float64(s.Age)-2*period)/period)
				}
				sum := 0.0
				for _, n := range m.engine.Neighbours() {
					share[n.Name] += gain * (counts[n.Name] - share[n.Name])
					sum += share[n.Name]
				}
				own += gain * (self - own)
				sum += own
				for _, got := range mixed.Influence {
					want := share[got.Peer] / sum
					if got.Peer == "c" {
						want = own / sum
					}
					if math.Abs(got.Value-want) > 1e-3 {
						r.Fatalf("%s: %v, want %v", got.Peer, got.Value, want)
					}
				}
			}
		}
		w.run(40_000)
		if !some {
			r.Fatal("c never mixed")
		}
	})
}

// Splitting a mix over cores gives the same bits.
func TestSplitMixesTheSameBits(t *testing.T) {
	run := func(split func(n int, run func(lo, hi int))) []float32 {
		w := newNetwork(t, ring(5, 1), Options{Recipe: "quorum"}, func(i int, c *Config) {
			c.Params = make([]float32, 1000)
			for k := range c.Params {
				c.Params[k] = float32(math.Sin(float64(i*k))) / 3
			}
			c.Split = split
		})
		w.run(20_000)
		return w.peers["c"].Params()
	}
	halves := func(n int, run func(lo, hi int)) { run(n/3, n); run(0, n/3) }
	if !slices.Equal(run(nil), run(halves)) {
		t.Error("the bits differ")
	}
}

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
