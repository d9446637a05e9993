package gossip

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

func withLineage(params int) func(*Config) {
	return func(c *Config) {
		withParams(params)(c)
		c.Hello.Habits = wire.KeepsLineage
	}
}

func offerLineage(p *testPeer, round uint64, params int, l consensus.Lineage) consensus.Snapshot {
	s := snapshotOf(p, round, params)
	s.Lineage = l
	p.setSnapshots(always(s))
	return s
}

func TestFetchChoosesALineage(t *testing.T) {
	t.Parallel()
	a, b := newPeer(t, "a", withLineage(4)), newPeer(t, "b", withLineage(4))
	trained := offerLineage(a, 5, 4, consensus.Lineage{ID: 1, Length: 50, Established: true})
	young := offerLineage(b, 9, 4, consensus.Lineage{ID: 2, Length: 90})
	c := newJoiner(t, "c", withLineage(4), a, b)
	if state := expectFetch(t, c, trained); state.Lineage != trained.Lineage {
		t.Errorf("the state has %v", state.Lineage)
	}
	if state, err := c.mesh.Fetch(t.Context(), consensus.FetchState{Lineage: 2}); state.Lineage != young.Lineage {
		t.Errorf("asked for lineage 2, got %v, %v", state.Lineage, err)
	}
	if _, err := c.mesh.Fetch(t.Context(), consensus.FetchState{Lineage: 3}); !errors.Is(err, ErrNoState) {
		t.Errorf("asked for a lineage that no peer has: %v", err)
	}
	if state := expectFetch(t, newJoiner(t, "released", withParams(4), a, b), young); state.Lineage.ID != 0 {
		t.Errorf("a peer that keeps no lineage was sent %v", state.Lineage)
	}
}

func TestJoinersDoNotWaitForEachOtherOnceTheDonorHasLeft(t *testing.T) {
	t.Parallel()
	const params = 2 * wire.RangeSize
	a := newPeer(t, "a", withParams(params))
	asked, left := make(chan struct{}, 64), make(chan struct{})
	scriptDonor(a, snapshotOf(a, 5, params), func(*transport.Stream, wire.Range) error {
		asked <- struct{}{}
		<-left
		return errGone
	})
	b := newJoiner(t, "b", withParams(params), a)
	c := newJoiner(t, "c", withParams(params), a, b)
	var joiners sync.WaitGroup
	for _, p := range []*testPeer{b, c} {
		testkit.Eventually(t, "all members", func() bool { return len(p.mesh.Members()) == 3 })
		joiners.Go(func() {
			if _, err := p.mesh.FetchState(t.Context(), 0); !errors.Is(err, ErrNoState) {
				t.Errorf("%s: %v", p.mesh.config.Hello.Name, err)
			}
		})
	}
	<-asked
	<-asked
	closed := make(chan error)
	go func() { closed <- a.mesh.Close() }()
	<-a.mesh.host.Context().Done()
	close(left)
	<-closed
	joiners.Wait()
}

// With more joiners than upload slots, some find the donor busy when they ask for its final model.
func TestADonorThatEndsDuringUploadsServesItsFinalModel(t *testing.T) {
	inVirtualTime(t, testDonorEndsDuringUploads)
}

func testDonorEndsDuringUploads(t *testing.T, sim simNetwork) {
	const params, joiners = wire.RangeSize, 6
	a := sim.joiner(t, 0, withLineage(params))
	offerLineage(a, 5, params, consensus.Lineage{ID: 1, Length: 50})
	final := snapshotOf(a, 6, params)
	final.Lineage = consensus.Lineage{ID: 1, Length: 60, Final: true}
	var peers []*testPeer
	for i := range joiners {
		peers = append(peers, sim.joiner(t, 1+i, withLineage(params), a))
	}
	var fetches sync.WaitGroup
	defer fetches.Wait()
	for _, p := range peers {
		fetches.Go(func() {
			state, err := p.mesh.FetchState(t.Context(), 0)
			if err != nil || state.Lineage != final.Lineage || !slices.Equal(state.Params, final.Params) {
				t.Errorf("%s has round %d with %v: %v", p.mesh.config.Hello.Name, state.Round, state.Lineage, err)
			}
		})
	}
	testkit.Eventually(t, "an upload", a.mesh.Uploading)
	a.mesh.Linger(t.Context(), []consensus.Snapshot{final})
	a.mesh.Close()
}
