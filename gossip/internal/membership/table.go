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

// roster is what this peer knows of the members of the run: what each of them said of itself last. Only that
// moves anything here, and only forward, so whoever passes it on cannot bring back a member that is gone.
type roster struct {
	self  consensus.Peer
	limit int // members it remembers; more are ignored

	mu    sync.Mutex
	known map[consensus.Peer]*entry
}

// entry is one member, or one that was a member a short while ago.
type entry struct {
	identity.Record
	heard   time.Time // when it said that
	doubted time.Time // since when somebody misses it; zero: nobody does
	missed  bool      // this peer does, and has told nobody yet
	gone    time.Time // since when it is no member; zero: it is one
	visits  int       // to a member that was not met
	visit   time.Time // when the next one is due
	number  []byte    // of its last message on the control topic
}

func newRoster(self consensus.Peer, limit int) *roster {
	return &roster{self: self, limit: limit, known: map[consensus.Peer]*entry{}}
}

// hear takes what a member said of itself, from whomever, and tells whether the list of members changed.
func (r *roster) hear(s identity.Record, heard time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.known[s.Peer]
	if s.Peer == r.self || old != nil && !s.Newer(old.Record) {
		return false
	}
	return r.note(&entry{Record: s, heard: heard})
}

// meet takes what a peer says of itself over a connection of its own: it is there. That counts even when its clock
// went back between two starts, and it seems to be older than what others have heard.
func (r *roster) meet(s identity.Record, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.known[s.Peer]; old != nil && old.Incarnation == s.Incarnation && old.Newer(s) {
		s = old.Record
	}
	return r.note(&entry{Record: s, heard: now})
}

// note enters what was heard and tells whether the list changed.
func (r *roster) note(next *entry) bool {
	old := r.known[next.Peer]
	if old == nil && len(r.known) >= r.limit && !(next.Verified && r.evict()) {
		return false
	}
	if old != nil {
		next.Verified, next.visits, next.visit, next.number = next.Verified || old.Verified, old.visits, old.visit, old.number
	}
	r.known[next.Peer] = next
	if next.Leaving {
		next.gone = next.heard
		return old != nil && old.gone.IsZero()
	}
	return old == nil || !old.gone.IsZero() || old.Name != next.Name || !slices.Equal(old.Addrs, next.Addrs)
}

// leave removes a member that said goodbye over its link. In this incarnation it has nothing more to say.
func (r *roster) leave(s identity.Record, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[s.Peer]
	if known == nil || s.Peer == r.self || known.Incarnation != s.Incarnation { // the next one is here already
		return false
	}
	was := known.gone.IsZero()
	known.Leaving, known.Beat, known.gone = true, math.MaxUint64, now
	return was
}

// miss notes that the link to a member broke.
func (r *roster) miss(p consensus.Peer, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.known[p]; known != nil && known.gone.IsZero() && known.doubted.IsZero() {
		known.doubted, known.missed = now, true
	}
}

// doubt notes that another peer misses a member, unless it has said something since.
func (r *roster) doubt(s identity.Record, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[s.Peer]
	if known != nil && known.gone.IsZero() && known.doubted.IsZero() && !known.Newer(s) {
		known.doubted = now
	}
}

// untold returns the members that this peer misses and has told nobody about.
func (r *roster) untold() []entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	var missed []entry
	for _, known := range r.known {
		if known.missed && known.gone.IsZero() {
			missed = append(missed, *known)
		}
		known.missed = false
	}
	return missed
}

// silences are how long a member may say nothing.
type silences struct {
	most    time.Duration // when nobody misses it
	doubted time.Duration // after somebody did
}

// expire removes members that were silent for too long and whose link is not up. It returns them.
func (r *roster) expire(now time.Time, after silences, up map[consensus.Peer]bool) []identity.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	var expired []identity.Record
	for p, known := range r.known {
		switch {
		case p == r.self || up[p]:
		case !known.gone.IsZero():
			if now.Sub(known.gone) > after.most { // whoever had heard it last has forgotten it by now
				delete(r.known, p)
			}
		case now.Sub(known.heard) > after.most,
			!known.doubted.IsZero() && now.Sub(known.doubted) > after.doubted:
			known.gone = now
			expired = append(expired, known.Record)
		}
	}
	return expired
}

// knows tells whether a member has said that before, or something newer.
func (r *roster) knows(s identity.Record) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[s.Peer]
	return known != nil && !s.Newer(known.Record)
}

// has tells whether a peer is a member.
func (r *roster) has(p consensus.Peer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[p]
	return known != nil && known.gone.IsZero()
}

// alive returns what is known of the members that this peer believes in, sorted by peer.
func (r *roster) alive() []entry {
	wary := r.wary()
	return r.sorted(func(known *entry) bool { return known.gone.IsZero() && (known.Verified || !wary) })
}

func (r *roster) sorted(wanted func(*entry) bool) []entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	var records []entry
	for _, known := range r.known {
		if wanted(known) {
			records = append(records, *known)
		}
	}
	slices.SortFunc(records, func(a, b entry) int { return cmp.Compare(a.Peer, b.Peer) })
	return records
}

// members returns the list sorted by peer.
func (r *roster) members() []identity.Record {
	var members []identity.Record
	for _, known := range r.alive() {
		members = append(members, known.Record)
	}
	return members
}

// list is the event that tells of the members and of those that are none any more without having fallen silent.
func (r *roster) list() (peers []consensus.Peer, unverified int) {
	wary := r.wary()
	for _, known := range r.sorted(func(known *entry) bool {
		if known.gone.IsZero() {
			return wary && !known.Verified
		}
		return known.Leaving
	}) {
		peers = append(peers, known.Peer)
		if known.gone.IsZero() {
			unverified++
		}
	}
	return peers, unverified
}
