package gossip

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transfer"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// wide gives a mesh a model of some parameters.
func wide(params int) func(*Config) {
	return func(c *Config) {
		c.Hello.Signature = wire.Signature{{Name: "w", Shape: []int{params}}}
		c.Timing.Handshake = patience // a busy machine is slow to answer
	}
}

// published is the estimate of a peer in a round; its values tell which it is.
func published(origin *testPeer, round uint64, params int) consensus.Snapshot {
	s := consensus.Snapshot{Origin: origin.id(), Seq: round, Round: round, Steps: 10 * round}
	s.Params = make([]float32, params)
	for i := range s.Params {
		s.Params[i] = float32(round) + float32(i%1000)/1000
	}
	return s
}

func always(all ...consensus.Snapshot) func() []consensus.Snapshot {
	return func() []consensus.Snapshot { return all }
}

// joins makes a peer that knows the ones given.
func joins(t *testing.T, name string, change func(*Config), known ...*testPeer) *testPeer {
	t.Helper()
	return newPeer(t, name, change, func(c *Config) {
		for _, p := range known {
			c.Peers = append(c.Peers, p.mesh.Addrs()...)
		}
	})
}

// gets fetches a state and checks that it is the one wanted, to the bit.
func gets(t *testing.T, joiner *testPeer, want consensus.Snapshot) State {
	t.Helper()
	state, err := joiner.mesh.FetchState(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if state.Origin != want.Origin || state.Round != want.Round || state.Steps != want.Steps ||
		!slices.Equal(state.Params, want.Params) {
		t.Errorf("got round %d of %s, want round %d of %s, or other values",
			state.Round, state.Origin, want.Round, want.Origin)
	}
	return state
}

func TestAJoinerGetsTheLatestState(t *testing.T) {
	t.Parallel()
	const params = 2*wire.RangeSize + 5
	a, b := newPeer(t, "a", wide(params)), newPeer(t, "b", wide(params))
	latest := published(a, 7, params)
	a.holds(always(latest, published(b, 3, params)))
	b.holds(always(published(b, 4, params)))
	state := gets(t, joins(t, "c", wide(params), a, b), latest)
	if !slices.Equal(state.Donors, []consensus.Peer{a.id()}) || state.Bytes != 4*params || state.Took <= 0 {
		t.Errorf("%d bytes from %v in %v", state.Bytes, state.Donors, state.Took)
	}
	served := next[Served](t, a)
	if served.Name != "c" || served.Bytes != 4*params || served.Snapshot.Round != 7 {
		t.Errorf("%s got %d bytes", served.Name, served.Bytes)
	}
}

// TestNewcomersDoNotWaitForEachOther begins a run: everybody asks and nobody has anything.
func TestNewcomersDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", wide(4))
	b := joins(t, "b", wide(4), a)
	for _, p := range []*testPeer{a, b} {
		if _, err := p.mesh.FetchState(t.Context(), 0); !errors.Is(err, ErrNoState) {
			t.Errorf("%s: %v", p.mesh.config.Hello.Name, err)
		}
	}
}

// TestASilentPeerIsAskedAgain: of two peers one has no state, and the other one, which has, is too busy to answer.
func TestASilentPeerIsAskedAgain(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a", wide(4)), newPeer(t, "b", wide(4))
	s := published(b, 5, 4)
	b.mesh.admission.Serve(transfer.Protocol, nil, func(p *transport.Stream, _ identity.Record) { // from the second time on
		p.Reset()
		donates(b, s, func(p *transport.Stream, r wire.Range) error { return p.Send(r) })
	})
	gets(t, joins(t, "c", wide(4), a, b), s)
}

// TestNobodyIsToldToWaitForHours lets the only other peer say that it is busy for longer than anybody lives.
func TestNobodyIsToldToWaitForHours(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", wide(4))
	s := published(a, 5, 4)
	a.mesh.admission.Serve(transfer.Protocol, nil, func(p *transport.Stream, _ identity.Record) {
		defer p.Close()
		if _, err := transport.Expect[wire.Ask](p); err == nil {
			donates(a, s, func(p *transport.Stream, r wire.Range) error { return p.Send(r) })
			p.Send(wire.Offer{Wait: math.MaxInt64})
		}
	})
	b := joins(t, "b", wide(4), a)
	defer time.AfterFunc(patience, func() { b.mesh.Kill() }).Stop()
	gets(t, b, s)
}

// TestAJoinerKeepsTheStateItBeganWith fetches from a donor that publishes all the time.
func TestAJoinerKeepsTheStateItBeganWith(t *testing.T) {
	t.Parallel()
	const params = 8 * wire.RangeSize
	a := newPeer(t, "a", wide(params))
	var round atomic.Uint64
	a.holds(func() []consensus.Snapshot { return []consensus.Snapshot{published(a, round.Add(1), params)} })
	state, err := joins(t, "b", wide(params), a).mesh.FetchState(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if want := published(a, state.Round, params); !slices.Equal(state.Params, want.Params) {
		t.Error("the state is a mixture of rounds")
	}
}
