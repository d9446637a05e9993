package gossip

import (
	"context"
	"errors"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transfer"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// withParams sets the size of the model.
func withParams(params int) func(*Config) {
	return func(c *Config) {
		c.Hello.Signature = wire.Signature{{Name: "w", Shape: []int{params}}}
		c.Timing.Handshake = testTimeout // a busy machine is slow to answer
	}
}

// snapshotOf returns a snapshot whose values identify its round.
func snapshotOf(origin *testPeer, round uint64, params int) consensus.Snapshot {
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

// newJoiner opens a peer with the given contacts.
func newJoiner(t *testing.T, name string, change func(*Config), known ...*testPeer) *testPeer {
	t.Helper()
	return newPeer(t, name, change, func(c *Config) { c.Peers = addrsOf(known) })
}

func addrsOf(peers []*testPeer) (addrs []string) {
	for _, p := range peers {
		addrs = append(addrs, p.mesh.Addrs()...)
	}
	return addrs
}

// modelPeer opens a simulated host with a model of the given size, and with the given contacts.
func (sim simNetwork) modelPeer(t *testing.T, host, params int, known ...*testPeer) *testPeer {
	t.Helper()
	return sim.joiner(t, host, withModel(params, false), known...)
}

// joiner is newJoiner for a simulated host.
func (sim simNetwork) joiner(t *testing.T, host int, change func(*Config), known ...*testPeer) *testPeer {
	t.Helper()
	c := sim.config(t, host)
	change(&c)
	c.Peers = addrsOf(known)
	return openPeer(t, c)
}

// expectFetch fetches a state and checks that it equals want.
func expectFetch(t *testing.T, joiner *testPeer, want consensus.Snapshot) State {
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

func TestFetchLatestState(t *testing.T) {
	t.Parallel()
	const params = 2*wire.RangeSize + 5
	a, b := newPeer(t, "a", withParams(params)), newPeer(t, "b", withParams(params))
	latest := snapshotOf(a, 7, params)
	a.setSnapshots(always(latest, snapshotOf(b, 3, params)))
	b.setSnapshots(always(snapshotOf(b, 4, params)))
	state := expectFetch(t, newJoiner(t, "c", withParams(params), a, b), latest)
	if !slices.Equal(state.Donors, []consensus.Peer{a.id()}) || state.Bytes != 4*params || state.Took <= 0 {
		t.Errorf("%d bytes from %v in %v", state.Bytes, state.Donors, state.Took)
	}
	served := next[Served](t, a)
	if served.Name != "c" || served.Bytes != 4*params || served.Snapshot.Round != 7 {
		t.Errorf("%s got %d bytes", served.Name, served.Bytes)
	}
}

// At the start of a run, every peer gets ErrNoState.
func TestFetchWithoutState(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", withParams(4))
	b := newJoiner(t, "b", withParams(4), a)
	for _, p := range []*testPeer{a, b} {
		if _, err := p.mesh.FetchState(t.Context(), 0); !errors.Is(err, ErrNoState) {
			t.Errorf("%s: %v", p.mesh.config.Hello.Name, err)
		}
	}
}

// One peer has no state, and the peer that has one fails to answer the first request.
func TestFetchRetriesSilentPeer(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a", withParams(4)), newPeer(t, "b", withParams(4))
	s := snapshotOf(b, 5, 4)
	b.mesh.admission.Serve(transfer.Protocol, nil, func(p *transport.Stream, _ identity.Record) { // fails once
		p.Reset()
		scriptDonor(b, s, func(p *transport.Stream, r wire.Range) error { return p.Send(r) })
	})
	expectFetch(t, newJoiner(t, "c", withParams(4), a, b), s)
}

// The only donor first asks for the longest possible wait. The joiner retries soon anyway.
func TestFetchCapsBusyWait(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", withParams(4))
	s := snapshotOf(a, 5, 4)
	a.mesh.admission.Serve(transfer.Protocol, nil, func(p *transport.Stream, _ identity.Record) {
		defer p.Close()
		if _, err := transport.Expect[wire.Ask](p); err == nil {
			scriptDonor(a, s, func(p *transport.Stream, r wire.Range) error { return p.Send(r) })
			p.Send(wire.Offer{Wait: math.MaxInt64})
		}
	})
	b := newJoiner(t, "b", withParams(4), a)
	defer time.AfterFunc(testTimeout, func() { b.mesh.Kill() }).Stop()
	expectFetch(t, b, s)
}

// A donor that keeps publishing serves all ranges from one round.
func TestFetchIsConsistent(t *testing.T) {
	t.Parallel()
	const params = 8 * wire.RangeSize
	a := newPeer(t, "a", withParams(params))
	var round atomic.Uint64
	a.setSnapshots(func() []consensus.Snapshot { return []consensus.Snapshot{snapshotOf(a, round.Add(1), params)} })
	state, err := newJoiner(t, "b", withParams(params), a).mesh.FetchState(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if want := snapshotOf(a, state.Round, params); !slices.Equal(state.Params, want.Params) {
		t.Error("the state is a mixture of rounds")
	}
}

// scriptDonor makes a peer offer one snapshot and answer each range request with send. An error closes the stream.
func scriptDonor(p *testPeer, s consensus.Snapshot, send func(p *transport.Stream, r wire.Range) error) {
	m := p.mesh
	m.admission.Serve(transfer.Protocol, nil, func(p *transport.Stream, _ identity.Record) {
		defer p.Close()
		if _, err := transport.Expect[wire.Ask](p); err != nil {
			return
		}
		offered := wire.Snapshot{Origin: s.Origin, Seq: s.Seq, Round: s.Round, Steps: s.Steps}
		if p.Send(wire.Offer{Snapshots: []wire.Snapshot{offered}}) != nil {
			return
		}
		_, err := transport.Expect[wire.Take](p)
		if err != nil || p.Send(wire.Contents{Ranges: m.host.Format.Hashes(s.Params)}) != nil {
			return
		}
		for {
			fetch, err := transport.Expect[wire.Fetch](p)
			if err != nil {
				return
			}
			from, to := m.host.Format.Range(fetch.Number)
			if send(p, wire.Range{Number: fetch.Number, Values: s.Params[from:to]}) != nil {
				return
			}
		}
	})
}

var errGone = errors.New("gone")

// One of two donors closes, stalls or corrupts a range during a download. The other completes it, and corruption is
// reported.
func TestFetchSurvivesDonorFailure(t *testing.T) {
	const params = 9 * wire.RangeSize
	for name, c := range map[string]struct {
		fail  func(p *transport.Stream, r wire.Range) error // called from the third request on
		named bool
	}{
		"dies":  {func(*transport.Stream, wire.Range) error { return errGone }, false},
		"stops": {func(*transport.Stream, wire.Range) error { return nil }, false},
		"lies": {func(p *transport.Stream, r wire.Range) error {
			r.Values = slices.Clone(r.Values)
			r.Values[7]++
			return p.Send(r)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim simNetwork) {
				good, bad := sim.modelPeer(t, 0, params), sim.modelPeer(t, 1, params)
				s := snapshotOf(bad, 5, params)
				var sent atomic.Int64
				failed, markFailed := context.WithCancel(t.Context())
				defer markFailed()
				scriptDonor(bad, s, func(p *transport.Stream, r wire.Range) error {
					if sent.Add(1) < 3 {
						return p.Send(r)
					}
					markFailed()
					return c.fail(p, r)
				})
				scriptDonor(good, s, func(p *transport.Stream, r wire.Range) error {
					<-failed.Done()
					return p.Send(r)
				})
				joiner := sim.modelPeer(t, 2, params, good, bad)
				state := expectFetch(t, joiner, s)
				if !slices.Contains(state.Donors, good.id()) {
					t.Errorf("donors are %v", state.Donors)
				}
				if c.named {
					rejected := next[Rejected](t, joiner)
					if rejected.Peer != bad.id() || rejected.Reason != wire.Checksum ||
						!strings.Contains(rejected.Detail, "of the state at step 50 does not match its hash") {
						t.Errorf("%+v", rejected)
					}
				}
			})
		})
	}
}

// A donor offers the latest state but sends it byte by byte. The joiner switches to another peer's older state.
func TestFetchAbandonsStalledDonor(t *testing.T) {
	const params = 1000
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		good, bad := sim.modelPeer(t, 0, params), sim.modelPeer(t, 1, params)
		var bytesSent atomic.Int64
		scriptDonor(bad, snapshotOf(bad, 1_000_000, params), func(p *transport.Stream, r wire.Range) error {
			p.Raw.SetWriteDeadline(time.Time{}) // only the joiner ends the stream
			packet, err := bad.mesh.host.Format.Append(nil, r)
			for i := 0; err == nil; i++ {
				_, err = p.Raw.Write(packet[i : i+1])
				bytesSent.Add(1)
				time.Sleep(10 * time.Millisecond) // 4,000 bytes take 40 s
			}
			return err
		})
		s := snapshotOf(good, 5, params)
		scriptDonor(good, s, func(p *transport.Stream, r wire.Range) error { return p.Send(r) })
		expectFetch(t, sim.modelPeer(t, 2, params, good, bad), s)
		if bytesSent.Load() == 0 {
			t.Error("the joiner never asked for the latest state")
		}
	})
}

// The only donor closes the stream after every two ranges.
func TestFetchResumes(t *testing.T) {
	t.Parallel()
	const params = 7 * wire.RangeSize
	a := newPeer(t, "a", withParams(params))
	s := snapshotOf(a, 5, params)
	var sent atomic.Int64
	scriptDonor(a, s, func(p *transport.Stream, r wire.Range) error {
		if sent.Add(1)%3 == 0 { // pipelined requests go unanswered too
			return errGone
		}
		return p.Send(r)
	})
	expectFetch(t, newJoiner(t, "b", withParams(params), a), s)
	if n := sent.Load(); n != 7+3 {
		t.Errorf("7 ranges were asked for %d times", n)
	}
}

func TestFetchGivesUp(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	var asked atomic.Int64
	scriptDonor(a, snapshotOf(a, 5, 4), func(*transport.Stream, wire.Range) error {
		asked.Add(1)
		return errGone
	})
	_, err := newJoiner(t, "b", func(*Config) {}, a).mesh.FetchState(t.Context(), 0)
	if !errors.Is(err, ErrNoDonor) || !strings.Contains(err.Error(), "1 of 1 ranges are missing") {
		t.Errorf("error is %v", err)
	}
	if n := asked.Load(); n != transfer.MaxAttempts {
		t.Errorf("it was asked %d times", n)
	}
}

// A slow joiner completes while fast ones compete for the donor's slots.
func TestSlowJoinerIsNotStarved(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const params = 3*wire.RangeSize + 1
	a := newPeer(t, "a", withParams(params))
	var round atomic.Uint64
	a.setSnapshots(func() []consensus.Snapshot { return []consensus.Snapshot{snapshotOf(a, round.Add(1), params)} })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, name := range []string{"b", "c", "d", "e", "f"} {
		fast := newJoiner(t, name, withParams(params), a)
		go func() {
			for ctx.Err() == nil {
				fast.mesh.FetchState(ctx, 0)
			}
		}()
	}
	slow := newJoiner(t, "slow", func(c *Config) {
		withParams(params)(c)
		c.Download = 4 * params // the download takes one second
	}, a)
	state, err := slow.mesh.FetchState(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	if want := snapshotOf(a, state.Round, params); !slices.Equal(state.Params, want.Params) {
		t.Error("the state is a mixture of rounds")
	}
}

// The test counts the allocations of both ends while 100 MB are fetched.
func TestFetchMemory(t *testing.T) {
	testkit.Process(t)
	const params = 25_000_000
	a := newPeer(t, "a", withParams(params))
	s := snapshotOf(a, 5, params)
	a.setSnapshots(always(s))
	b := newJoiner(t, "b", withParams(params), a)
	testkit.Eventually(t, "b to know a", func() bool { return len(b.mesh.Members()) == 2 })
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	state, err := b.mesh.FetchState(t.Context(), 0)
	runtime.ReadMemStats(&after)
	if err != nil || !slices.Equal(state.Params, s.Params) {
		t.Fatalf("another state, error %v", err)
	}
	if grown := float64(after.TotalAlloc-before.TotalAlloc) / (4 * params); grown > 2 {
		t.Errorf("%.2f times the size of the state was allocated", grown)
	} else {
		t.Logf("%.2f times the size of the state was allocated", grown)
	}
}

// A joiner that keeps requesting the same range loses its slot.
func TestDonorBoundsRequests(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	state := consensus.Snapshot{Origin: a.id(), Seq: 1, Round: 1, Params: []float32{1, 2, 3, 4}}
	a.setSnapshots(always(state))
	s := newRawPeer(t, a)
	p := s.open(transfer.Protocol)
	for _, packet := range []wire.Packet{s.hello(), wire.Ask{}, wire.Take{Origin: a.id(), Seq: 1}} {
		s.send(p, packet)
	}
	for ranges := 0; ; {
		if p.Send(wire.Fetch{}) != nil {
			return
		}
		packet, _, err := p.Receive()
		if err != nil {
			return
		}
		if _, some := packet.(wire.Range); some {
			ranges++
		}
		if ranges > 10 {
			t.Fatal("it was served ten times")
		}
	}
}
