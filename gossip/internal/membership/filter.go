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

// announcement is a wire.Announce with its decoded and authenticated record.
type announcement struct {
	identity.Record
	wire.Announce
}

// filter decides whether GossipSub delivers and forwards a message. It applies the rate limits and attaches the
// decoded packet to the message.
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

// decode validates a topic message and returns it as a wire.Summary or an announcement.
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

// allowMessage charges a message to its author's rate limit and reports whether to accept it. The forwarding peer
// is also charged if the author is unverified. Replays are dropped first, so they cannot exhaust the author's
// limit.
func (s *Service) allowMessage(message *pubsub.Message, via peer.ID) bool {
	author := message.GetFrom()
	if author == s.host.ID() {
		return true
	}
	name := consensus.Peer(author.String())
	fresh := s.table.advanceSeqno(name, message.GetSeqno())
	if !s.admission.Permits(author) || !fresh && author != via ||
		!s.admission.Allow(author, s.admission.Limits.Messages) {
		return false
	}
	return author == via || s.table.isVerified(name) || s.admission.Allow(via, s.admission.Limits.Forwarded)
}

// advanceSeqno records the sequence number of a member's message and reports whether it is the highest so far.
// GossipSub detects replays for only two minutes. Numbers start from the process start time, so they grow across
// restarts.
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
