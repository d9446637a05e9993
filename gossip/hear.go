package gossip

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// heard takes what a member said of itself, from whoever passed it on.
func (m *Mesh) heard(s identity.Record, a wire.Announce) {
	now := time.Now()
	if s.ID == m.host.ID() {
		if a.Doubt && m.bulletin != nil {
			m.bulletin.refute()
		}
		return
	}
	if !m.roster.knows(s) && !m.mayJoin(s) { // whoever repeats old words spends nothing of their author's budget
		return
	}
	s.Verified = m.admission.Admitted(s.ID)
	changed := m.roster.hear(s, now.Add(-a.Age))
	if m.roster.has(s.Peer) {
		m.noteAddrs(s.ID, s.Addrs)
	}
	if changed {
		m.membersChanged()
	}
	if a.Doubt {
		m.roster.doubt(s, now)
		return
	}
	if l := m.link(s.ID); l != nil && !l.mesh.host.Connected(l.id) {
		transport.Signal(l.kick) // it is there: no reason to back off any more
	}
}

// met takes what a peer said of itself over a connection of its own.
func (m *Mesh) met(s identity.Record) {
	if !m.mayJoin(s) {
		return
	}
	changed := m.roster.meet(s, time.Now())
	m.noteAddrs(s.ID, s.Addrs)
	if changed {
		m.membersChanged()
	}
}

// mayJoin tells whether a peer may be a member, unless it is one or says that it is none any more.
func (m *Mesh) mayJoin(s identity.Record) bool {
	return m.admission.Permits(s.ID) && (s.Leaving || m.roster.has(s.Peer) || m.admission.Allow(s.ID, m.admission.Limits.Joins))
}

// hearsayLife is how long an address of a peer is tried that this one has not met.
const hearsayLife = 5 * time.Minute

// noteAddrs keeps the addresses of a peer for dialling.
func (m *Mesh) noteAddrs(id peer.ID, addrs []string) {
	life := hearsayLife
	if m.roster.hasMet(consensus.Peer(id.String())) {
		life = addressLife
	}
	for _, addr := range addrs {
		if parsed, err := ma.NewMultiaddr(addr); err == nil {
			m.host.Peerstore().AddAddr(id, parsed, life)
		}
	}
}

// gone removes a member that said goodbye.
func (m *Mesh) gone(s identity.Record) {
	if m.roster.leave(s, time.Now()) {
		m.membersChanged()
	}
}

// missed notes that the link to a member broke. Somebody else may still have one: it is asked for a sign of life.
func (m *Mesh) missed(p consensus.Peer) { m.roster.miss(p, time.Now()) }

// membersKey is the key under which changes of the member list replace each other.
type membersKey struct{}

// moved stands in the queue for a MembersChanged. The list is made when its reader comes: a newcomer may hear of
// thousands of members at once.
type moved struct{}

func (moved) event() {}

func (m *Mesh) membersChanged() {
	m.queue.replace(membersKey{}, func(Event) Event { return moved{} })
}

func (m *Mesh) nudge(id peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.links[id]; l != nil {
		transport.Signal(l.kick)
	}
	if c := m.contacts[id]; c != nil {
		select {
		case c.kick <- struct{}{}:
		default:
		}
	}
}
