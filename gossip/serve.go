package gossip

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// onFrames serves a stream on which a neighbour sends its messages.
func (m *Mesh) onFrames(p *transport.Stream, theirs identity.Record) {
	l := m.link(p.Peer())
	if l == nil || !m.admission.Allow(p.Peer(), m.admission.Limits.Links) || !m.queue.awaitRoom() {
		p.Reset()
		return
	}
	s := l.attach(inbound, p, theirs)
	if s == nil {
		p.Reset()
		return
	}
	transport.Signal(l.kick)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { s.writeLight(p) })
	s.readEstimates(p)
}

// admitNeighbour is the admission.Filter of the frames protocol.
func (m *Mesh) admitNeighbour(theirs identity.Record) (*wire.Refuse, []byte) {
	l := m.link(theirs.ID)
	if l == nil {
		return &wire.Refuse{Code: wire.CodeStranger, Text: "not a neighbour by my list of members yet"}, nil
	}
	return l.outlived(theirs)
}

// rejectedKey is the key under which refusals of one peer for one reason are gathered.
type rejectedKey struct {
	peer   peer.ID
	reason wire.Reason
}

// Reject counts and reports what was refused for one reason.
func (m *Mesh) onReject(id peer.ID, reason wire.Reason, detail string, count int) {
	m.queue.replace(rejectedKey{id, reason}, func(waiting Event) Event {
		rejected := Rejected{Peer: consensus.Peer(id.String()), Reason: reason, Detail: detail, Count: count}
		if old, ok := waiting.(Rejected); ok {
			rejected.Count += old.Count
		}
		return rejected
	})
}

// sameKeyKey is the key under which news of one other agent replace each other.
type sameKeyKey struct{ other string }

func (m *Mesh) onDuplicate(d admission.Duplicate) {
	m.queue.replace(sameKeyKey{d.Other}, func(Event) Event { return SameKey(d) })
	m.config.Log.Info("another agent uses this identity", zap.String("other", d.Other), zap.String("by", d.By))
}

func (m *Mesh) onBan(id peer.ID, why wire.Refuse) {
	if l := m.link(id); l != nil {
		l.expel(why)
	}
}

// membersKey is the key under which changes of the member list replace each other.
type membersKey struct{}

// moved stands in the queue for a MembersChanged. The list is made when its reader comes: a newcomer may hear of
// thousands of members at once.
type moved struct{}

func (moved) event() {}

func (m *Mesh) membersChanged() {
	m.queue.replace(membersKey{}, func(Event) Event { return moved{} })
}

// wakeLink ends the back-off of the link to a peer, if there is one.
func (m *Mesh) wakeLink(id peer.ID) {
	if l := m.link(id); l != nil {
		transport.Signal(l.kick)
	}
}

// onAlive redials a disconnected neighbour as soon as it announces itself.
func (m *Mesh) onAlive(id peer.ID) {
	if !m.host.Connected(id) {
		m.wakeLink(id)
	}
}

// linked returns the peers whose links are up.
func (m *Mesh) linked() map[consensus.Peer]bool {
	up := map[consensus.Peer]bool{}
	for _, n := range m.neighbours() {
		up[n.Peer] = true
	}
	return up
}

func (m *Mesh) onSummary(from consensus.Peer, summary wire.Summary) {
	m.queue.replace(heardKey(from), func(Event) Event { return Heard{From: from, Summary: summary} })
}

// heardKey is the key under which summaries of one member replace each other.
type heardKey consensus.Peer
