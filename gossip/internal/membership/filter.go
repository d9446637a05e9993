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

// announcement is an announcement whose seal was checked.
type announcement struct {
	identity.Record
	wire.Announce
}

// filter keeps bad messages from being passed on; what it decoded travels with the message.
func (s *Service) filter(_ context.Context, from peer.ID, message *pubsub.Message) pubsub.ValidationResult {
	if !s.allowMessage(message, from) {
		return pubsub.ValidationIgnore
	}
	read, err := s.decode(message.Data)
	if err != nil {
		reason := wire.Schema
		if bad, ok := errors.AsType[*wire.Error](err); ok {
			reason = bad.Reason
		}
		s.admission.CountRejected(reason, 1)
		s.host.Log.Debug("bad message on the control topic", zap.Stringer("via", from), zap.Error(err))
		return pubsub.ValidationReject
	}
	message.ValidatorData = read
	return pubsub.ValidationAccept
}

// decode decodes a message of the topic: a summary or an announcement of this run.
func (s *Service) decode(message []byte) (any, error) {
	packet, err := s.host.Format.Decode(message)
	if err != nil {
		return nil, err
	}
	switch packet := packet.(type) {
	case wire.Announce:
		r, err := identity.Open(s.host.Format, packet.Member)
		return announcement{r, packet}, err
	case wire.Summary:
		if packet.Run != s.host.Format.Run {
			return nil, &wire.Error{Reason: wire.Token, Detail: "summary of another run"}
		}
		return packet, nil
	}
	return nil, transport.Unexpected(packet)
}

// allowMessage tells whether a peer may pass on a message of the control topic. It answers for those of members that this
// one has not met, and cannot use up the budget of others by repeating what they said.
func (s *Service) allowMessage(message *pubsub.Message, via peer.ID) bool {
	author := message.GetFrom()
	if author == s.host.ID() {
		return true
	}
	name := consensus.Peer(author.String())
	follows := s.table.advanceSeqno(name, message.GetSeqno())
	if !s.admission.Permits(author) || !follows && author != via || !s.admission.Allow(author, s.admission.Limits.Messages) {
		return false
	}
	return author == via || s.table.isVerified(name) || s.admission.Allow(via, s.admission.Limits.Forwarded)
}

// advanceSeqno tells whether a message of a member comes after all that came from it before. GossipSub itself forgets
// messages after two minutes. Numbers begin with the time of the start.
func (t *table) advanceSeqno(p consensus.Peer, seqno []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[p]
	if e == nil {
		return true
	}
	if bytes.Compare(seqno, e.seqno) <= 0 {
		return false
	}
	e.seqno = seqno
	return true
}
