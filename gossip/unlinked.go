package gossip

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/wire"
)

// Unlinked returns the members to which this peer cannot link, with the causes. It does not block. They are those
// that this peer announces as unlinked, and neighbours whose link ended with the last relay.
func (m *Mesh) Unlinked() []Finding {
	records := m.members.Members()
	var listed []uint32
	for _, r := range records {
		if r.ID == m.host.ID() {
			listed = r.Unlinked
		}
	}
	noRelay := m.reach != nil && len(m.reach.Relays()) == 0
	for _, l := range m.allLinks() { // without a relay, a neighbour's announcements stop too
		if noRelay && !slices.ContainsFunc(records, func(r identity.Record) bool { return r.ID == l.id }) {
			records = append(records, identity.Record{ID: l.id, Peer: l.peer})
		}
	}
	internet := sync.OnceValue(m.spansInternet)
	var all []Finding
	for _, r := range records {
		l := m.link(r.ID)
		lostRelay := noRelay && l != nil && l.lostRelay()
		if !lostRelay && (len(listed) == 0 || r.ID == m.host.ID() || !slices.Contains(listed, wire.ShortID(r.Peer))) {
			continue
		}
		t := target{AddrInfo: r.AddrInfo(), name: r.Name, source: sourceMember, neighbour: l != nil}
		f := t.finding()
		switch failure, failed := m.host.Failure(r.ID); {
		case lostRelay:
			f.State, f.Cause, f.Next = ContactNoPath, "the relay is gone and no other reachable member relays", nextRelay
		case failed:
			f.explain(failure.Err, t.usable(internet()))
		default: // it has connected since the list was made
			continue
		}
		all = append(all, f)
	}
	return all
}

// lostRelay reports whether the link was relayed, is down, and has failed to reconnect.
func (l *link) lostRelay() bool {
	_, failed := l.mesh.host.Failure(l.id)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.relayed && !l.isUp() && (failed || time.Since(l.ended) >= l.mesh.host.Timing.DeadAfter)
}
