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

// unmet is how many members a peer believes in that it has not met, beside half as many as it has.
const unmet = 4

// wary tells whether this peer was told of so many members it has not met that it believes in none of them.
func (r *roster) wary() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	met, told := 0, 0
	for _, known := range r.known {
		switch {
		case !known.gone.IsZero():
		case known.Verified:
			met++
		default:
			told++
		}
	}
	return told > unmet+met/2
}

// greeted notes that a peer has shaken hands with this one, and tells whether that is news of a member.
func (r *roster) greeted(p consensus.Peer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[p]
	if known == nil || known.Verified {
		return false
	}
	known.Verified = true
	return true
}

func (r *roster) hasMet(p consensus.Peer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[p]
	return known != nil && known.Verified
}

// evict forgets a member that was not met, if there is one.
func (r *roster) evict() bool {
	for p, known := range r.known {
		if !known.Verified {
			delete(r.known, p)
			return true
		}
	}
	return false
}

// stranger returns the member whose visit is due for longest. Of two members the one with the lower id visits first,
// as they would otherwise end up with two connections.
func (r *roster) stranger(now time.Time, t transport.Timing) (identity.Record, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var next *entry
	for p, known := range r.known {
		if known.Verified || !known.gone.IsZero() {
			continue
		}
		if known.visit.IsZero() {
			known.visit = now
			if r.self > p {
				known.visit = now.Add(t.DialDelay)
			}
		}
		if !known.visit.After(now) && (next == nil || known.visit.Before(next.visit)) {
			next = known
		}
	}
	if next == nil {
		return identity.Record{}, false
	}
	next.visit = now.Add(t.RetryMax << min(next.visits, mostRests))
	next.visits++
	return next.Record, true
}

const (
	// visits is how many members are visited at a time.
	visits = 8
	// mostRests is how often the time between two visits to a member doubles.
	mostRests = 6
)

// startVerifier probes each unverified member when it is due.
func (m *Service) startVerifier() {
	slots := make(chan struct{}, visits)
	m.host.Every(announceShare, func(now time.Time) {
		for len(slots) < visits {
			member, ok := m.roster.stranger(now, m.host.Timing)
			if !ok {
				return
			}
			slots <- struct{}{}
			m.host.Go(func() {
				if p, _, err := m.connect(member.AddrInfo()); err == nil {
					p.Reset()
				} // the handshake verified it
				<-slots
			})
		}
	})
}

func (m *Service) MarkVerified(id peer.ID) {
	if m.roster.greeted(consensus.Peer(id.String())) {
		m.config.OnChange()
	}
}
