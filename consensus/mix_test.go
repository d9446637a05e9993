package consensus

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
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
	rapid.Check(t, func(r *rapid.T) {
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
