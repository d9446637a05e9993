package membership

import (
	"bytes"
	"context"
	"errors"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// announced is an announcement whose seal was checked.
type announced struct {
	identity.Record
	wire.Announce
}

// validate keeps bad messages from being passed on; what it decoded travels with the message.
func (m *Service) validate(_ context.Context, from peer.ID, message *pubsub.Message) pubsub.ValidationResult {
	if !m.mayTalk(message, from) {
		return pubsub.ValidationIgnore
	}
	read, err := m.readBulletin(message.Data)
	if err != nil {
		reason := wire.Schema
		if bad, ok := errors.AsType[*wire.Error](err); ok {
			reason = bad.Reason
		}
		m.admission.CountRejected(reason, 1)
		m.host.Log.Debug("bad message on the control topic", zap.Stringer("via", from), zap.Error(err))
		return pubsub.ValidationReject
	}
	message.ValidatorData = read
	return pubsub.ValidationAccept
}

// readBulletin decodes a message of the topic: a summary or an announcement of this run.
func (m *Service) readBulletin(message []byte) (any, error) {
	packet, err := m.host.Format.Decode(message)
	if err != nil {
		return nil, err
	}
	switch packet := packet.(type) {
	case wire.Announce:
		s, err := identity.Open(m.host.Format, packet.Member)
		return announced{s, packet}, err
	case wire.Summary:
		if packet.Run != m.host.Format.Run {
			return nil, &wire.Error{Reason: wire.Token, Detail: "summary of another run"}
		}
		return packet, nil
	}
	return nil, transport.Unexpected(packet)
}

// mayTalk tells whether a peer may pass on a message of the control topic. It answers for those of members that this
// one has not met, and cannot use up the budget of others by repeating what they said.
func (m *Service) mayTalk(message *pubsub.Message, via peer.ID) bool {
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
