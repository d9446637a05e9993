package membership

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
)

// table is what this peer knows of the members of the run: what each of them said of itself last. Only that
// moves anything here, and only forward, so whoever passes it on cannot bring back a member that is gone.
type table struct {
	self  consensus.Peer
	limit int // members it remembers; more are ignored

	mu      sync.Mutex
	entries map[consensus.Peer]*entry
}

// entry is one member, or one that was a member a short while ago.
type entry struct {
	identity.Record
	lastSeen    time.Time // when it said that
	suspected   time.Time // since when somebody misses it; zero: nobody does
	unpublished bool      // this peer does, and has told nobody yet
	removed     time.Time // since when it is no member; zero: it is one
	probes      int       // to a member that was not met
	probeAt     time.Time // when the next one is due
	seqno       []byte    // of its last message on the control topic
}

func newTable(self consensus.Peer, limit int) *table {
	return &table{self: self, limit: limit, entries: map[consensus.Peer]*entry{}}
}

// merge takes what a member said of itself, from whomever, and tells whether the list of members changed.
func (t *table) merge(r identity.Record, seen time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.entries[r.Peer]
	if r.Peer == t.self || old != nil && !r.Newer(old.Record) {
		return false
	}
	return t.store(&entry{Record: r, lastSeen: seen})
}

// mergeDirect takes what a peer says of itself over a connection of its own: it is there. That counts even when its clock
// went back between two starts, and it seems to be older than what others have heard.
func (t *table) mergeDirect(r identity.Record, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old := t.entries[r.Peer]; old != nil && old.Incarnation == r.Incarnation && old.Newer(r) {
		r = old.Record
	}
	return t.store(&entry{Record: r, lastSeen: now})
}

// store enters what was heard and tells whether the list changed.
func (t *table) store(next *entry) bool {
	old := t.entries[next.Peer]
	if old == nil && len(t.entries) >= t.limit && !(next.Verified && t.evict()) {
		return false
	}
	if old != nil {
		next.Verified, next.probes, next.probeAt, next.seqno = next.Verified || old.Verified, old.probes, old.probeAt, old.seqno
	}
	t.entries[next.Peer] = next
	if next.Leaving {
		next.removed = next.lastSeen
		return old != nil && old.removed.IsZero()
	}
	return old == nil || !old.removed.IsZero() || old.Name != next.Name || !slices.Equal(old.Addrs, next.Addrs)
}

// leave removes a member that said goodbye over its link. In this incarnation it has nothing more to say.
func (t *table) leave(r identity.Record, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[r.Peer]
	if e == nil || r.Peer == t.self || e.Incarnation != r.Incarnation { // the next one is here already
		return false
	}
	was := e.removed.IsZero()
	e.Leaving, e.Beat, e.removed = true, math.MaxUint64, now
	return was
}

// suspectLocally notes that the link to a member broke.
func (t *table) suspectLocally(p consensus.Peer, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.entries[p]; e != nil && e.removed.IsZero() && e.suspected.IsZero() {
		e.suspected, e.unpublished = now, true
	}
}

// suspect notes that another peer misses a member, unless it has said something since.
func (t *table) suspect(r identity.Record, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[r.Peer]
	if e != nil && e.removed.IsZero() && e.suspected.IsZero() && !e.Newer(r) {
		e.suspected = now
	}
}

// takeSuspicions returns the members that this peer misses and has told nobody about.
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

// timeouts are how long a member may say nothing.
type timeouts struct {
	silent    time.Duration // when nobody misses it
	suspected time.Duration // after somebody did
}

// expire removes members that were silent for too long and whose link is not up. It returns them.
func (t *table) expire(now time.Time, after timeouts, up map[consensus.Peer]bool) []identity.Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	var expired []identity.Record
	for p, e := range t.entries {
		switch {
		case p == t.self || up[p]:
		case !e.removed.IsZero():
			if now.Sub(e.removed) > after.silent { // whoever had heard it last has forgotten it by now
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

// isStale tells whether a member has said that before, or something newer.
func (t *table) isStale(r identity.Record) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[r.Peer]
	return e != nil && !r.Newer(e.Record)
}

// has tells whether a peer is a member.
func (t *table) has(p consensus.Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	return e != nil && e.removed.IsZero()
}

// alive returns what is known of the members that this peer believes in, sorted by peer.
func (t *table) alive() []entry {
	strict := t.tooManyUnverified()
	return t.sorted(func(e *entry) bool { return e.removed.IsZero() && (e.Verified || !strict) })
}

func (t *table) sorted(wanted func(*entry) bool) []entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	var records []entry
	for _, e := range t.entries {
		if wanted(e) {
			records = append(records, *e)
		}
	}
	slices.SortFunc(records, func(a, b entry) int { return cmp.Compare(a.Peer, b.Peer) })
	return records
}

// members returns the list sorted by peer.
func (t *table) members() []identity.Record {
	var members []identity.Record
	for _, e := range t.alive() {
		members = append(members, e.Record)
	}
	return members
}

// excluded is the event that tells of the members and of those that are none any more without having fallen silent.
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
