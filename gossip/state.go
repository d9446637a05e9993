package gossip

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transfer"
)

// State is an estimate downloaded from other peers.
type State struct {
	consensus.Snapshot
	Donors []consensus.Peer // peers that sent ranges, largest share first
	Bytes  int64
	Took   time.Duration // measured from the choice of donors
}

// Errors of FetchState.
var (
	// ErrNoState means that peers answered and none has a state: the run is just starting.
	ErrNoState = transfer.ErrNoState
	// ErrNoDonor means that no peer could be reached, or that all donors failed.
	ErrNoDonor = transfer.ErrNoDonor
)

// FetchState downloads the latest estimate that peers of the run offer, if its round is later than after.
// It returns ErrNoState as soon as all peers answer that they have none, and ErrNoDonor after a bounded number of
// attempts without progress. It abandons a donor that is still sending only if another may be faster.
// Unlike the other methods, it blocks on the network.
func (m *Mesh) FetchState(ctx context.Context, after uint64) (State, error) {
	return m.fetch(ctx, after, consensus.FetchState{})
}

// Fetch is FetchState for the effect of a lifecycle.Machine, which may restrict the donors.
func (m *Mesh) Fetch(ctx context.Context, want consensus.FetchState) (State, error) {
	return m.fetch(ctx, 0, want)
}

// Uploading reports whether a joining peer is downloading a state or buffers from this one.
func (m *Mesh) Uploading() bool { return m.transfer.Uploading() || len(m.bufferUploads) > 0 }

// Linger serves joining peers for a peer that has ended, until their downloads are complete or ctx ends. It offers them
// the given snapshots, and emits no more Wanted.
func (m *Mesh) Linger(ctx context.Context, final []consensus.Snapshot) {
	m.transfer.Linger(ctx, final)
	m.awaitBufferUploads(ctx)
}

func (m *Mesh) fetch(ctx context.Context, after uint64, want consensus.FetchState) (State, error) {
	start := time.Now()
	m.members.AwaitContacts(ctx)
	state, err := m.transfer.Fetch(ctx, transfer.Request{
		After: after, Want: want, Candidates: m.donorCandidates,
		Alone: func() bool { return m.alone(time.Since(start)) },
	})
	return State(state), err
}

// donorCandidates returns the other members, and the contacts that may turn out to be members.
func (m *Mesh) donorCandidates() []peer.ID {
	ids := map[peer.ID]bool{}
	for _, member := range m.members.Members() {
		ids[member.ID] = true
	}
	for _, c := range m.Contacts() {
		id, err := peer.Decode(string(c.Peer))
		if err == nil && (c.State == ContactTrying || c.State == ContactFailed && m.host.Connected(id)) {
			ids[id] = true
		}
	}
	delete(ids, m.host.ID())
	return slices.Sorted(maps.Keys(ids))
}

// alone reports whether this peer appears to be the first of its run: it knows no other member, every contact
// rejected it, and mDNS has had time to find peers, which answer within a second.
func (m *Mesh) alone(waited time.Duration) bool {
	searched := !m.members.Discovering() || waited > m.host.Timing.Handshake/10
	possible := slices.ContainsFunc(m.Contacts(), func(c Contact) bool { return c.State != ContactRejected })
	return searched && !possible && len(m.Members()) == 1
}

// askSnapshots asks the reader of Events which estimates this peer can serve.
func (m *Mesh) askSnapshots() []consensus.Snapshot {
	answer := make(chan []consensus.Snapshot, 1)
	m.queue.put(Wanted{Answer: func(all []consensus.Snapshot) { answer <- all }})
	select {
	case all := <-answer:
		return all
	case <-m.host.Context().Done():
	case <-time.After(m.host.Timing.Handshake):
	}
	return nil
}
