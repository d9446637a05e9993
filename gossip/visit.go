package gossip

import (
	"bytes"
	"context"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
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
func (r *roster) stranger(now time.Time, t transport.Timing) (Member, bool) {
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
		return Member{}, false
	}
	next.visit = now.Add(t.RetryMax << min(next.visits, mostRests))
	next.visits++
	return next.member(), true
}

const (
	// visits is how many members are visited at a time.
	visits = 8
	// mostRests is how often the time between two visits to a member doubles.
	mostRests = 6
)

// visit meets the members that others have told of.
func (c *bulletin) visit() {
	under := make(chan struct{}, visits) // way
	tick := time.NewTicker(announceShare)
	defer tick.Stop()
	for {
		select {
		case <-c.mesh.host.Context().Done():
			return
		case now := <-tick.C:
			for len(under) < visits {
				stranger, some := c.mesh.roster.stranger(now, c.mesh.host.Timing)
				if !some {
					break
				}
				under <- struct{}{}
				c.mesh.host.Go(func() {
					c.mesh.visit(stranger)
					<-under
				})
			}
		}
	}
}

func (m *Mesh) visit(stranger Member) {
	info, err := stranger.info()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(m.host.Context(), 2*m.host.Timing.Handshake)
	defer cancel()
	if m.host.Dial(ctx, info) != nil {
		return
	}
	if p, _, err := m.admission.OpenStream(ctx, info.ID, helloProtocol); err == nil {
		p.Reset()
	}
}

// mayTalk tells whether a peer may pass on a message of the control topic. It answers for those of members that this
// one has not met, and cannot use up the budget of others by repeating what they said.
func (m *Mesh) mayTalk(message *pubsub.Message, via peer.ID) bool {
	author := message.GetFrom()
	if author == m.host.ID() {
		return true
	}
	name := consensus.Peer(author.String())
	follows := m.roster.follows(name, message.GetSeqno())
	if !m.admission.Permits(author) || !follows && author != via || !m.admission.Allow(author, m.admission.Limits.Messages) {
		return false
	}
	return author == via || m.roster.hasMet(name) || m.admission.Allow(via, m.admission.Limits.Forwarded)
}

// follows tells whether a message of a member comes after all that came from it before. GossipSub itself forgets
// messages after two minutes. Numbers begin with the time of the start.
func (r *roster) follows(p consensus.Peer, number []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[p]
	if known == nil {
		return true
	}
	if bytes.Compare(number, known.number) <= 0 {
		return false
	}
	known.number = number
	return true
}
