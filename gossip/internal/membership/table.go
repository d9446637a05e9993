package membership

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// table holds the latest record of each member. A forwarded record is accepted only if it is newer, so a replay
// cannot restore a removed member.
type table struct {
	self  consensus.Peer
	limit int // maximum number of entries
	// trusting is set if outsiders cannot announce members, so that unverified ones count without limit.
	trusting bool
	// arrivals counts the events after which a member may lack this peer's summary and details.
	arrivals atomic.Uint64
	// unverified is signalled when the record of an unverified member is stored.
	unverified chan struct{}

	mu      sync.Mutex
	entries map[consensus.Peer]*entry
}

// entry is a member, or the tombstone of a recently removed one.
type entry struct {
	identity.Record
	since       time.Time // when this incarnation last became a member
	lastSeen    time.Time // when the record was issued, by the local clock
	suspected   time.Time // when a peer first suspected the member; zero if none does
	unpublished bool      // the suspicion is local and not yet published
	removed     time.Time // zero for a live member
	probes      int       // verification attempts so far
	probeAt     time.Time // when the next attempt is due
	seqno       []byte    // of the member's latest topic message
}

func newTable(self consensus.Peer, limit int) *table {
	return &table{self: self, limit: limit, unverified: make(chan struct{}, 1), entries: map[consensus.Peer]*entry{}}
}

// merge stores a record if it is newer than the known one, and reports whether the member list changed.
func (t *table) merge(r identity.Record, seen time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.entries[r.Peer]
	if r.Peer == t.self || old != nil && !r.Newer(old.Record) {
		return false
	}
	return t.store(&entry{Record: r, lastSeen: seen})
}

// mergeDirect is like merge for a record from a handshake, which proves that the member is alive. It also accepts
// an older incarnation, because the member's clock may have gone back between restarts.
func (t *table) mergeDirect(r identity.Record, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old := t.entries[r.Peer]; old != nil && old.Incarnation == r.Incarnation && old.Newer(r) {
		r = old.Record
	}
	return t.store(&entry{Record: r, lastSeen: now})
}

// store inserts or replaces an entry and reports whether the member list changed.
func (t *table) store(next *entry) bool {
	old := t.entries[next.Peer]
	if old == nil && len(t.entries) >= t.limit && !(next.Verified && t.evict()) {
		return false
	}
	next.since = next.lastSeen
	if old != nil {
		next.Verified = next.Verified || old.Verified
		next.probes, next.probeAt, next.seqno = old.probes, old.probeAt, old.seqno
		if old.removed.IsZero() && old.Incarnation == next.Incarnation {
			next.since = old.since
		}
		if next.probes < maxProbeDoublings && !slices.Equal(old.Addrs, next.Addrs) {
			next.probeAt = time.Time{} // it may be reachable now
		}
	}
	t.entries[next.Peer] = next
	if old == nil || !old.removed.IsZero() || old.Incarnation != next.Incarnation {
		t.arrivals.Add(1)
	}
	if !next.Verified {
		transport.Signal(t.unverified)
	}
	if next.Leaving {
		next.removed = next.lastSeen
		return old != nil && old.removed.IsZero()
	}
	return old == nil || !old.removed.IsZero() || old.Name != next.Name || !slices.Equal(old.Addrs, next.Addrs) ||
		!slices.Equal(old.Unlinked, next.Unlinked)
}

// leave removes a member for the rest of its incarnation and reports whether it was live.
func (t *table) leave(r identity.Record, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[r.Peer]
	if e == nil || r.Peer == t.self || e.Incarnation != r.Incarnation { // it may have restarted already
		return false
	}
	was := e.removed.IsZero()
	e.Leaving, e.Beat, e.removed = true, math.MaxUint64, now
	return was
}

// suspectLocally marks a member as suspected by this peer.
func (t *table) suspectLocally(p consensus.Peer, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.entries[p]; e != nil && e.removed.IsZero() && e.suspected.IsZero() {
		e.suspected, e.unpublished = now, true
	}
}

// suspect applies another peer's suspicion, unless the member has a record newer than r.
func (t *table) suspect(r identity.Record, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[r.Peer]
	if e != nil && e.removed.IsZero() && e.suspected.IsZero() && !e.Newer(r) {
		e.suspected = now
	}
}

// takeSuspicions returns the local suspicions that are not yet published, and marks them as published.
func (t *table) takeSuspicions() []entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	var suspects []entry
	for _, e := range t.entries {
		if e.unpublished && e.removed.IsZero() {
			suspects = append(suspects, *e)
		}
		e.unpublished = false
	}
	return suspects
}

// timeouts determine when a member expires.
type timeouts struct {
	silent    time.Duration // since its latest record
	suspected time.Duration // since it was suspected
}

// expire removes and returns the members that timed out, except those whose link is up. It also drops old
// tombstones.
func (t *table) expire(now time.Time, after timeouts, up map[consensus.Peer]bool) []identity.Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	var expired []identity.Record
	for p, e := range t.entries {
		switch {
		case p == t.self || up[p]:
		case !e.removed.IsZero():
			if now.Sub(e.removed) > after.silent { // other peers have expired the record too
				delete(t.entries, p)
			}
		case now.Sub(e.lastSeen) > after.silent,
			!e.suspected.IsZero() && now.Sub(e.suspected) > after.suspected:
			e.removed = now
			expired = append(expired, e.Record)
		}
	}
	return expired
}

// isStale reports whether the table already has r or a newer record.
func (t *table) isStale(r identity.Record) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[r.Peer]
	return e != nil && !r.Newer(e.Record)
}

// record returns the latest record of a peer, or the zero value.
func (t *table) record(p consensus.Peer) identity.Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.entries[p]; e != nil {
		return e.Record
	}
	return identity.Record{}
}

// has reports whether a peer has a live entry.
func (t *table) has(p consensus.Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	return e != nil && e.removed.IsZero()
}

// alive returns the entries that count as members, sorted by peer.
func (t *table) alive() []entry {
	strict := t.tooManyUnverified()
	return t.sorted(func(e *entry) bool { return e.removed.IsZero() && (e.Verified || !strict) })
}

// size returns the number of entries that count as members.
func (t *table) size() int {
	verified, unverified := t.count()
	if t.excludes(verified, unverified) {
		return verified
	}
	return verified + unverified
}

func (t *table) sorted(wanted func(*entry) bool) []entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	chosen := make([]*entry, 0, len(t.entries))
	for _, e := range t.entries {
		if wanted(e) {
			chosen = append(chosen, e)
		}
	}
	slices.SortFunc(chosen, func(a, b *entry) int { return cmp.Compare(a.Peer, b.Peer) })
	records := make([]entry, len(chosen))
	for i, e := range chosen {
		records[i] = *e
	}
	return records
}

// members returns the records of alive.
func (t *table) members() []identity.Record {
	alive := t.alive()
	members := make([]identity.Record, len(alive))
	for i := range alive {
		members[i] = alive[i].Record
	}
	return members
}

// excluded implements Service.Excluded.
func (t *table) excluded() (peers []consensus.Peer, unverified int) {
	strict := t.tooManyUnverified()
	for _, e := range t.sorted(func(e *entry) bool {
		if e.removed.IsZero() {
			return strict && !e.Verified
		}
		return e.Leaving
	}) {
		peers = append(peers, e.Peer)
		if e.removed.IsZero() {
			unverified++
		}
	}
	return peers, unverified
}
