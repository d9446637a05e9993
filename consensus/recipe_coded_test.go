package consensus

import (
	"math"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

// acceptedGraph returns g, or a full graph of its size if the recipe needs one.
func acceptedGraph(o Options, g *topology.Graph) *topology.Graph {
	if o.Coded() {
		return ring(g.N(), g.N()/2)
	}
	return g
}

// codedRun is a network on a full graph. It fails the test if two peers hold different models in one round.
type codedRun struct {
	*network
	models map[uint64][]float32 // by round
}

func newCodedRun(t testing.TB, peers int, c CodingOptions, slow map[Peer]float64) *codedRun {
	w := &codedRun{models: map[uint64][]float32{}}
	w.network = newNetwork(t, ring(peers, peers/2), Options{Recipe: "coded", Coding: c}, nil)
	w.step, w.learn = jitter(1, slow), func(p Peer, x []float32, _ int) {
		x[0] += 0.01 * (float32(p[0]-'a') - x[0])
		x[1] += 0.01 * float32(math.Sin(float64(p[0])*float64(x[0])))
	}
	w.check = func(p Peer, m *Machine, _ Event, _ []Effect) {
		if want, ok := w.models[m.Round()]; ok && !m.engine.Joining() && !slices.Equal(m.Params(), want) {
			w.t.Fatalf("round %d: %s has %v, another peer had %v", m.Round(), p, m.Params(), want)
		} else if !ok {
			w.models[m.Round()] = m.Params()
		}
	}
	return w
}

// fullDescent returns the models of a run without faults or redundancy, after comparing them with gradient descent on
// all data.
func fullDescent(t testing.TB, peers int, rounds Time) map[uint64][]float32 {
	w := newCodedRun(t, peers, CodingOptions{Redundancy: 1}, nil)
	w.run(rounds * 1200)
	for round := range uint64(rounds) {
		want := slices.Clone(w.models[round])
		w.learnPooled(want, Share{Size: 1})
		for i, x := range w.models[round+1] {
			if math.Abs(float64(x-want[i])) > 2e-6 {
				t.Fatalf("round %d ends at %v, and a step on all data at %v", round, w.models[round+1], want)
			}
		}
	}
	return w.models
}

// slowest returns the lowest round of the live peers.
func (w *codedRun) slowest() uint64 {
	lowest := uint64(math.MaxUint64)
	for p, m := range w.peers {
		if !w.dead[p] {
			lowest = min(lowest, m.Round())
		}
	}
	return lowest
}

func TestCodedGivesTheFullGradientWithoutStragglers(t *testing.T) {
	const peers = 6
	full := fullDescent(t, peers, 20)
	for _, c := range []CodingOptions{{Redundancy: 2}, {Redundancy: 4}, {Redundancy: 3, Partial: true}} {
		for stragglers := range uint(1 << peers) {
			if bits.OnesCount(stragglers) >= c.Redundancy {
				continue
			}
			slow := map[Peer]float64{}
			for i, p := range peerNames(peers) {
				slow[p] = 1 + 1000*float64(stragglers>>i&1)
			}
			w := newCodedRun(t, peers, c, slow)
			w.models = full
			w.run(Time(5 * (c.Redundancy*1100 + 20)))
			if w.slowest() < 5 || w.sent["Intent"] > 0 {
				t.Errorf("%+v without %b: %d rounds of 5, %d requests for models", c, stragglers, w.slowest(), w.sent["Intent"])
			}
		}
	}
}

func TestMoreStragglersDelayARound(t *testing.T) {
	full := fullDescent(t, 5, 100)
	w := newCodedRun(t, 5, CodingOptions{}, map[Peer]float64{"b": 10, "c": 10})
	w.models = full
	if w.run(100_000); w.slowest() < 4 || w.slowest() > 5 {
		t.Fatalf("closed %d rounds in five times the stragglers' work", w.slowest())
	}
	w.kill("b", 10)
	w.kill("c", 10)
	if w.run(200_000); w.slowest() < 25 { // the others then compute the missing partitions
		t.Errorf("closed %d rounds after the stragglers have died", w.slowest())
	}
}

func TestCodedTimeoutComputesTheMissingPartitions(t *testing.T) {
	for _, c := range []CodingOptions{{}, {Partial: true, Coverage: 0.9}} {
		w := newCodedRun(t, 5, c, nil)
		w.models = fullDescent(t, 5, 40)
		w.rebuild(recipe.Complete(Options{Recipe: "coded", Coding: c, Timeout: 3000}), nil)
		w.dead["a"], w.dead["b"] = true, true // without Left, and a is the leader
		if w.run(100_000); w.slowest() < 13 || w.slowest() > 20 {
			t.Errorf("%+v: closed %d rounds of two blocks, a timeout and one or two more blocks", c, w.slowest())
		}
	}
}

// With lost and reordered results and with crashes, every model is that of the run without faults.
func TestCodedFaultsChangeNoModel(t *testing.T) {
	t.Parallel()
	const peers = 6
	full := fullDescent(t, peers, 32)
	property.Check(t, func(r *rapid.T) {
		c := CodingOptions{
			Redundancy: rapid.IntRange(1, 3).Draw(r, "redundancy"), Clusters: rapid.IntRange(1, 2).Draw(r, "clusters"),
			Partial: rapid.Bool().Draw(r, "partial"),
		}
		w := newCodedRun(t, peers, c, map[Peer]float64{"b": rapid.Float64Range(0.5, 5).Draw(r, "slow")})
		random, delay := seed.Stream(rapid.Uint64().Draw(r, "seed"), "faults"), rapid.IntRange(1, 4000).Draw(r, "delay")
		w.models = full
		w.bulk = func(Peer, Peer) Duration { return Duration(random.IntN(delay)) }
		w.lose = func(from, _ Peer) bool { return from == "f" && random.IntN(3) == 0 }
		for _, p := range w.names[:rapid.IntRange(0, 4).Draw(r, "kills")] {
			w.call(Time(random.IntN(60_000)), func() { w.kill(p, 500) })
		}
		w.last = 30              // no peer trains after that, so one may stay up to two rounds behind
		w.run(Time(60 * Second)) // a failed send is repeated after 100 ms
		if w.slowest() < 29 {
			r.Fatalf("the slowest peer is in round %d", w.slowest())
		}
	})
}

func TestCodedPeerCatchesUp(t *testing.T) {
	for name, delay := range map[string]Duration{"results arrive late": 20_000, "results never arrive": 0} {
		w := newCodedRun(t, 4, CodingOptions{}, nil)
		w.bulk = func(_, to Peer) Duration {
			if to == "d" && w.now < 50_000 {
				return delay
			}
			return 0
		}
		w.loseSilently = func(_, to Peer) bool { return delay == 0 && to == "d" && w.now < 3000 }
		w.run(100_000)
		if ahead, behind := w.peers["a"].Round(), w.peers["d"].Round(); ahead < 45 || behind+1 < ahead {
			t.Errorf("%s: d is in round %d, a in round %d", name, behind, ahead)
		}
	}
}

// A checkpoint holds no results. Here the restored peer is needed, and as the leader also needs those of the others.
func TestRestoredCodedPeerRepeatsItsRound(t *testing.T) {
	for _, c := range []CodingOptions{{Redundancy: 1}, {Redundancy: 1, Partial: true, Coverage: 0.9}} {
		w := newCodedRun(t, 4, c, map[Peer]float64{"a": 3})
		w.models = fullDescent(t, 4, 40)
		w.run(11_000)
		state := reload(t, w.peers["a"].State())
		state.Block += 2 // the block in flight is lost
		m, err := Restore(w.configs["a"], state)
		if err != nil {
			t.Fatal(err)
		}
		w.peers["a"] = m
		w.at(w.now, "a", Wake{})
		if w.run(60_000); w.slowest() < 17 {
			t.Errorf("%+v: closed %d rounds", c, w.slowest())
		}
	}
}

// Agents begin their first round before they know each other.
func TestCodedRoundBeginsAgainWithOtherMembers(t *testing.T) {
	w := newCodedRun(t, 4, CodingOptions{}, nil)
	w.models = fullDescent(t, 4, 20)
	for i, p := range w.names {
		c := w.configs[p]
		w.at(Time(100*i+100), p, Rewired{Epoch: 1, Members: c.Members, Graph: c.Graph})
		c.Members, c.Graph = []Peer{p}, topology.New(1)
		w.add(c)
	}
	if w.run(30_000); w.slowest() < 13 {
		t.Errorf("closed %d rounds", w.slowest())
	}
}

func TestCodedSlowUplinkHasABoundedQueue(t *testing.T) {
	w := newCodedRun(t, 4, CodingOptions{}, nil)
	w.slow = func(from, _ Peer) Duration { return map[Peer]Duration{"d": 1_000_000}[from] }
	sent, check := 0, w.check
	w.check = func(p Peer, m *Machine, ev Event, effects []Effect) {
		check(p, m, ev, effects)
		for _, e := range effects {
			if s, ok := e.(Send); ok && p == "d" && s.To == "a" {
				if _, bulk := Bulk(s.Message); bulk {
					sent++
				}
			}
		}
	}
	if w.run(200_000); sent > 3 || w.slowest() < 90 {
		t.Errorf("d queued %d results in %d rounds", sent, w.slowest())
	}
}

// roundsIn returns the rounds that 9 peers close in 200 steps.
func roundsIn(t *testing.T, c CodingOptions, slow map[Peer]float64) uint64 {
	w := newCodedRun(t, 9, c, slow)
	w.run(200_000)
	return w.slowest()
}

func TestCodedOptionsShortenRounds(t *testing.T) {
	adjacent, oneCluster := map[Peer]float64{"a": 1.5, "b": 1.5}, map[Peer]float64{"a": 10, "d": 10, "g": 10}
	spread := map[Peer]float64{"a": 10, "b": 10, "c": 10}
	for name, c := range map[string]struct {
		options  CodingOptions
		slow     map[Peer]float64
		from, to uint64
	}{
		"whole results wait for two steps":       {CodingOptions{}, adjacent, 60, 70},
		"a straggler's first partition counts":   {CodingOptions{Partial: true}, adjacent, 120, 140},
		"one code tolerates one straggler":       {CodingOptions{}, spread, 9, 10},
		"each cluster tolerates one":             {CodingOptions{Clusters: 3, Static: true}, spread, 90, 100},
		"static clusters keep their stragglers":  {CodingOptions{Clusters: 3, Static: true}, oneCluster, 9, 10},
		"new clusters spread them":               {CodingOptions{Clusters: 3}, oneCluster, 75, 100},
		"an approximate sum omits the slow ones": {CodingOptions{Partial: true, Coverage: 0.66}, spread, 175, 200},
	} {
		if got := roundsIn(t, c.options, c.slow); got < c.from || got > c.to {
			t.Errorf("%s: %d rounds, want %d to %d", name, got, c.from, c.to)
		}
	}
}

func TestClustersFollowStragglersThatMove(t *testing.T) {
	w := newCodedRun(t, 9, CodingOptions{Clusters: 3}, nil)
	w.models = fullDescent(t, 9, 400)
	w.step = func(p Peer, _ uint64) Duration {
		if Time(p[0]-'a')%3 == w.now/200_000%3 {
			return 10_000
		}
		return 1000
	}
	if w.run(800_000); w.slowest() < 300 {
		t.Errorf("closed %d rounds; 400 is the most, and static clusters close 40", w.slowest())
	}
}

// Results arrive in another order at every peer. If the leader dies while it tells its choice, peers differ for a
// moment.
func TestApproximateSumsAgree(t *testing.T) {
	t.Parallel()
	property.Check(t, func(r *rapid.T) {
		c := CodingOptions{Partial: true, Coverage: rapid.Float64Range(0.1, 0.9).Draw(r, "coverage")}
		w, random := newCodedRun(t, 5, c, nil), seed.Stream(rapid.Uint64().Draw(r, "seed"), "delays")
		w.bulk = func(Peer, Peer) Duration { return Duration(random.IntN(2000)) }
		w.run(50_000)
		check := w.check
		w.check, w.cut[[2]Peer{"a", "b"}] = nil, true
		w.run(w.now + Time(random.IntN(3000)))
		w.kill("a", 500)
		w.run(100_000)
		before := w.slowest()
		w.check = check
		clear(w.models)
		if w.run(150_000); before < 20 || w.slowest() < before+8 {
			r.Fatalf("closed %d rounds, and %d with the next leader", before, w.slowest()-before)
		}
	})
}

func TestOnlyAClampedUpdateIsReported(t *testing.T) {
	for change, want := range map[float32]bool{1: false, 40: true} {
		w, reported := newCodedRun(t, 4, CodingOptions{}, nil), false
		w.learn = func(_ Peer, x []float32, _ int) { x[0] += change }
		w.check = func(_ Peer, _ *Machine, _ Event, effects []Effect) {
			for _, e := range effects {
				ignored, _ := e.(Ignored)
				reported = reported || ignored.Reason == protocol.ReasonClamped
			}
		}
		if w.run(20_000); reported != want {
			t.Errorf("updates of %g: reported is %t", change, reported)
		}
	}
}

// A combination of different updates for one partition would be noise of the size of the model.
func TestDifferentDataAreNotDecoded(t *testing.T) {
	w := newCodedRun(t, 4, CodingOptions{}, nil)
	learn, reports := w.learn, 0
	var current Peer
	w.learn = func(p Peer, x []float32, steps int) {
		if learn(p, x, steps); current == "b" {
			x[1] += 1e-4
		}
	}
	w.check = func(p Peer, m *Machine, _ Event, effects []Effect) {
		current = p
		for _, e := range effects {
			if ignored, ok := e.(Ignored); ok && ignored.Reason == protocol.ReasonOtherUpdate {
				reports++
			}
		}
		if x := m.Params(); x[0] < 1 || x[0] > 1.5 || math.Abs(float64(x[1])-2) > 0.01*float64(m.Round()) {
			t.Fatalf("%s is at %v in round %d", p, x, m.Round())
		}
	}
	if w.run(200_000); reports == 0 || w.slowest() < 20 {
		t.Errorf("%d reports in %d rounds", reports, w.slowest())
	}
}

func TestUndecodableCodesAreRefused(t *testing.T) {
	full := ring(6, 3)
	for want, c := range map[string]struct {
		options Options
		graph   *topology.Graph
	}{
		"use graph full":               {Options{}, ring(6, 2)},
		"65 peers are more than":       {Options{}, ring(65, 32)},
		"redundancy 7 exceeds the 6":   {Options{Coding: CodingOptions{Redundancy: 7}}, full},
		"redundancy -1":                {Options{Coding: CodingOptions{Redundancy: -1}}, full},
		"clusters 3 leaves fewer than": {Options{Coding: CodingOptions{Redundancy: 3, Clusters: 3}}, full},
		"coverage 0.5 needs partial":   {Options{Coding: CodingOptions{Coverage: 0.5}}, nil},
		"static keeps peers":           {Options{Coding: CodingOptions{Static: true}}, nil},
		"robust trim does not go":      {Options{Robust: Trim}, nil},
		"share speed does not go":      {Options{Share: BySpeed}, nil},
		"schedule base does not go":    {Options{Schedule: topology.ScheduleSpec{Kind: "base"}}, nil},
	} {
		c.options.Recipe = "coded"
		if _, err := Compose(c.options, c.graph); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
