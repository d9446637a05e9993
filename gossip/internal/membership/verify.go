package membership

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
)

// Members that do not exist cost nobody anything but signatures, and would take the places of real ones in the graph.
// So a peer visits every member that it was only told of: whoever is there proves it by a handshake. Not everybody
// can be reached from everywhere, so a few that were not met are believed in. When there are more, none of them is,
// which is the same list again on all peers.

// unverifiedAllowance is how many members a peer believes in that it has not met, beside half as many as it has.
const unverifiedAllowance = 4

// tooManyUnverified tells whether this peer was told of so many members it has not met that it believes in none of them.
func (t *table) tooManyUnverified() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	verified, unverified := 0, 0
	for _, e := range t.entries {
		switch {
		case !e.removed.IsZero():
		case e.Verified:
			verified++
		default:
			unverified++
		}
	}
	return unverified > unverifiedAllowance+verified/2
}

// markVerified notes that a peer has shaken hands with this one, and tells whether that is news of a member.
func (t *table) markVerified(p consensus.Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	if e == nil || e.Verified {
		return false
	}
	e.Verified = true
	return true
}

func (t *table) isVerified(p consensus.Peer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	return e != nil && e.Verified
}

// evict forgets a member that was not met, if there is one.
func (t *table) evict() bool {
	for p, e := range t.entries {
		if !e.Verified {
			delete(t.entries, p)
			return true
		}
	}
	return false
}

// nextProbe returns the member whose visit is due for longest. Of two members the one with the lower id visits first,
// as they would otherwise end up with two connections.
func (t *table) nextProbe(now time.Time, timing transport.Timing) (identity.Record, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var next *entry
	for p, e := range t.entries {
		if e.Verified || !e.removed.IsZero() {
			continue
		}
		if e.probeAt.IsZero() {
			e.probeAt = now
			if t.self > p {
				e.probeAt = now.Add(timing.DialDelay)
			}
		}
		if !e.probeAt.After(now) && (next == nil || e.probeAt.Before(next.probeAt)) {
			next = e
		}
	}
	if next == nil {
		return identity.Record{}, false
	}
	next.probeAt = now.Add(timing.RetryMax << min(next.probes, maxProbeDoublings))
	next.probes++
	return next.Record, true
}

const (
	// maxProbes is how many members are visited at a time.
	maxProbes = 8
	// maxProbeDoublings is how often the time between two visits to a member doubles.
	maxProbeDoublings = 6
)

// startVerifier probes each unverified member when it is due.
func (s *Service) startVerifier() {
	slots := make(chan struct{}, maxProbes)
	s.host.Every(periodPerMember, func(now time.Time) {
		for len(slots) < maxProbes {
			member, ok := s.table.nextProbe(now, s.host.Timing)
			if !ok {
				return
			}
			slots <- struct{}{}
			s.host.Go(func() {
				if p, _, err := s.connect(member.AddrInfo()); err == nil {
					p.Reset()
				} // the handshake verified it
				<-slots
			})
		}
	})
}

func (s *Service) MarkVerified(id peer.ID) {
	if s.table.markVerified(consensus.Peer(id.String())) {
		s.config.OnChange()
	}
}
