package exchange

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

func TestPeersThatStartTogetherHaveOneFounder(t *testing.T) {
	for _, graph := range []string{"full", "ring", "star", "torus", "hypercube"} {
		w := newNetwork(t, graph, 16, joining)
		want := slices.Clone(w.peers[0].x)
		w.run(3 * second)
		for i, p := range w.peers {
			if p.AwaitsNeighbours() || !slices.Equal(p.x, want) {
				t.Errorf("%s: peer %d does not have the first member's model", graph, i)
			}
		}
	}
}

// The model takes longer to cross the ring than a peer without a route waits.
func TestADistantPeerWaitsForTheFounder(t *testing.T) {
	w := newNetwork(t, "ring", 48, joining, func(_ int, p *peer) { p.step = 3 * second })
	want := slices.Clone(w.peers[0].x)
	w.run(80 * second)
	if p := w.peers[24]; !slices.Equal(p.x, want) {
		t.Errorf("the farthest peer has its own model: %v", only[protocol.Fetched](p.log))
	}
}

func TestJoinersStartWhenTheOnlyDonorLeaves(t *testing.T) {
	w := newNetwork(t, "full", 4, joining)
	w.peers[0].after(50*ms, protocol.Leaving{})
	want := slices.Clone(w.peers[1].x)
	w.run(25 * second)
	for _, p := range w.peers[1:] {
		if p.AwaitsNeighbours() || !slices.Equal(p.x, want) {
			t.Errorf("%s does not have the model of the first remaining member", p.setup.Self)
		}
	}
}

func TestJoiningSurvivesAFaultyDonor(t *testing.T) {
	onPart := func(do func(*protocol.Fragment) bool) func(*peer) {
		return func(donor *peer) {
			donor.net.lose = func(from, _ *peer, f *protocol.Fragment) bool {
				return from == donor && f.Kind == protocol.FragmentPart && do(f)
			}
		}
	}
	for name, fault := range map[string]func(*peer){
		"leaves":      func(p *peer) { p.after(50*ms, protocol.Leaving{}) },
		"finishes":    func(p *peer) { p.after(50*ms, protocol.Finish{}) },
		"pauses":      func(p *peer) { p.step = 600 * second },
		"loses some":  onPart(func(f *protocol.Fragment) bool { return f.Seq%2 == 0 }),
		"loses all":   onPart(func(*protocol.Fragment) bool { return true }),
		"truncates":   onPart(func(f *protocol.Fragment) bool { f.Data = f.Data[4:]; return false }),
		"is exploded": onPart(func(f *protocol.Fragment) bool { f.Data[3] = 0x7e; return false }),
	} {
		w := newNetwork(t, "full", 3, func(i int, p *peer) { p.setup.Join = i == 2 })
		copy(w.peers[0].x, w.peers[1].x)
		fault(w.peers[0])
		w.run(5 * second)
		if p := w.peers[2]; p.AwaitsNeighbours() || !slices.Equal(p.x, w.peers[1].x) {
			t.Errorf("donor %s: the joining peer does not have the model", name)
		}
	}
}

func TestJoinersThatNeverReadHoldLittleMemory(t *testing.T) {
	const params = 25_000_000
	w := newNetwork(t, "star", 65, func(i int, p *peer) { p.setup.Join, p.deaf = i > 0, true })
	for _, p := range w.peers {
		p.setup.Params = params
		p.Machine = New(p.setup)
		p.join.hashed = true // only the donor has parameters of that size
	}
	donor := w.peers[0]
	donor.x, donor.store = make([]float32, params), fragment.NewStore(params)
	w.run(second)
	within(t, "unread parts in models", float64(donor.unread)/(4*params), 0.1, 0.26)
}

func TestRefetchAtAnyMoment(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := newNetwork(t, "full", 3, func(_ int, p *peer) { p.taskTime = 5 * ms })
		p := w.peers[0]
		w.run(second)
		for range 3 {
			if w.run(protocol.Duration(r.Int64N(int64(200 * ms)))); r.IntN(2) == 0 {
				w.until(10*second, "turn", p.turn.open)
			}
			clear(p.x)
			p.handle(protocol.Refetch{})
		}
		w.run(3 * second)
		for i, q := range w.peers {
			if q.AwaitsNeighbours() || slices.Min(q.x) < 0.9 {
				t.Fatalf("seed %d: peer %d has the value %v", seed, i, slices.Min(q.x))
			}
		}
	}
}

func TestAPeerWithAWholeStateFetchesNothing(t *testing.T) {
	for _, whole := range []bool{false, true} {
		w := newNetwork(t, "full", 3, func(_ int, p *peer) { p.taskTime = 5 * ms })
		p := w.peers[0]
		w.run(second)
		p.log = nil
		p.handle(protocol.Refetch{Whole: whole})
		w.run(3 * second)
		fetched := slices.ContainsFunc(only[protocol.Fetched](p.log), func(e protocol.Fetched) bool { return e.From != "" })
		if fetched == whole || p.AwaitsNeighbours() {
			t.Errorf("whole %t: fetched %t, waiting %t", whole, fetched, p.AwaitsNeighbours())
		}
	}
}

func TestADivergedPeerFetchesTheModel(t *testing.T) {
	for _, exchanges := range []bool{true, false} {
		w := newNetwork(t, "full", 2, func(_ int, p *peer) { p.step *= 2 })
		p := w.peers[1]
		if !exchanges { // the slower peer never asks
			p.step, w.lose = 2*p.step, losing(protocol.FragmentOffer)
		}
		w.run(second)
		p.x[1234] = float32(math.NaN())
		w.run(40 * second)
		if got := only[protocol.Diverged](p.log); len(got) != 1 || got[0].At != 1234 {
			t.Errorf("exchanges %v: got %v", exchanges, got)
		}
		within(t, "variance", w.variance(), 0, 1e-3)
	}
}

func TestALonePeerStopsAfterRepeatedDivergence(t *testing.T) {
	w := newNetwork(t, "full", 1)
	p := w.peers[0]
	p.x[0] = float32(math.Inf(1))
	w.run(10 * second)
	if got := only[protocol.Diverged](p.log); len(got) != health.MaxFailures || p.Wake() != protocol.Never {
		t.Errorf("got %v, next wake at %v", got, p.Wake())
	}
}

// The only donor fails during a join, and returns from an older checkpoint.
func TestAnIncompleteJoinDoesNotDamageTheDonor(t *testing.T) {
	for _, parts := range []int{0, 3} {
		w := newNetwork(t, "full", 2, learning, func(i int, p *peer) { p.setup.Join = i == 1 })
		donor, joiner := w.peers[0], w.peers[1]
		donor.round = 1000
		shift(donor.x, 1)
		w.lose = func(_, _ *peer, f *protocol.Fragment) bool {
			return f.Kind == protocol.FragmentPart && f.Index >= parts
		}
		w.run(second)
		donor.link(false)
		donor.pause(30 * second)
		w.run(30 * second)
		if joiner.AwaitsNeighbours() != (parts > 0) {
			t.Errorf("with %d parts, waiting is %v", parts, joiner.AwaitsNeighbours())
		}
		w.lose, donor.round = nil, 900
		donor.link(true)
		w.run(10 * second)
		for _, p := range w.peers {
			within(t, "progress", p.progress(), 1050, 1200)
		}
	}
}
