package gossip

import (
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/wire"
)

// dispatch moves events from the queue to the Events channel.
func (m *Mesh) dispatch() {
	defer close(m.events)
	for {
		event, ok := m.queue.next()
		if !ok {
			return
		}
		if _, changed := event.(MembersChanged); changed {
			list := MembersChanged{Members: m.Members()}
			list.Left, list.Unmet = m.members.Excluded()
			event = list
		}
		select {
		case m.events <- event:
		case <-m.host.Context().Done():
			return
		}
	}
}

// membersKey is the queue key of MembersChanged events.
type membersKey struct{}

// membersChanged queues a placeholder that dispatch fills in. Building the list here would take quadratic time when
// a joining peer learns of thousands of members at once.
func (m *Mesh) membersChanged() {
	m.queue.replace(membersKey{}, func(Event) Event { return MembersChanged{} })
}

// summaryKey is the queue key of one member's Heard events.
type summaryKey consensus.Peer

func (m *Mesh) onSummary(from consensus.Peer, summary wire.Summary) {
	m.queue.replace(summaryKey(from), func(Event) Event { return Heard{From: from, Summary: summary} })
}

func (m *Mesh) undelivered(to consensus.Peer, out outgoing, reason UndeliveredReason) {
	if out.bulk {
		m.queue.put(Undelivered{To: to, Seq: out.seq, Reason: reason})
	}
}

// rejectedKey is the queue key of the Rejected events for one peer and reason.
type rejectedKey struct {
	peer   peer.ID
	reason wire.Reason
}

// onReject queues a Rejected event, or adds to the count of one that is already queued.
func (m *Mesh) onReject(id peer.ID, reason wire.Reason, detail string, count int) {
	m.queue.replace(rejectedKey{id, reason}, func(waiting Event) Event {
		rejected := Rejected{Peer: consensus.Peer(id.String()), Reason: reason, Detail: detail, Count: count}
		if old, ok := waiting.(Rejected); ok {
			rejected.Count += old.Count
		}
		return rejected
	})
}

// duplicateKey is the queue key of the SameKey events about one agent.
type duplicateKey struct{ other string }

func (m *Mesh) onDuplicate(d admission.Duplicate) {
	m.queue.replace(duplicateKey{d.Other}, func(Event) Event { return SameKey(d) })
	m.config.Log.Info("another agent uses this identity", zap.String("other", d.Other), zap.String("by", d.By))
}
