package membership

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// detailsTopic is the GossipSub topic on which members publish wire.Details. It is separate from the control topic,
// on which agents of the first release reject every packet that they do not know.
type detailsTopic struct {
	service *Service
	topic   *pubsub.Topic
	unsent  atomic.Pointer[wire.Details]

	mu     sync.Mutex
	latest map[consensus.Peer]numberedDetails
}

type numberedDetails struct {
	wire.Details
	seqno []byte
}

func (s *Service) joinDetails(router *pubsub.PubSub, name string) (*detailsTopic, error) {
	d := &detailsTopic{service: s, latest: map[consensus.Peer]numberedDetails{}}
	err := router.RegisterTopicValidator(name, d.receive, pubsub.WithValidatorInline(true))
	if err == nil {
		d.topic, err = router.Join(name)
	}
	if err == nil {
		_, err = d.topic.Relay() // the validator consumes the messages, so there is no subscription to read
	}
	if err != nil {
		return nil, fmt.Errorf("join the details topic: %w", err)
	}
	return d, nil
}

// receive keeps a member's details and decides whether GossipSub forwards them. It drops replays before it charges
// the rate limits, as allowMessage does.
func (d *detailsTopic) receive(_ context.Context, via peer.ID, message *pubsub.Message) pubsub.ValidationResult {
	s, author := d.service, message.GetFrom()
	if author == s.host.ID() {
		return pubsub.ValidationAccept
	}
	name := consensus.Peer(author.String())
	s.host.Received.Control.Add(int64(len(message.Data)))
	if !s.admission.Permits(author) || !s.table.has(name) ||
		bytes.Compare(message.GetSeqno(), d.of(name).seqno) <= 0 ||
		!s.admission.Allow(author, s.admission.Limits.Details) ||
		!s.table.isVerified(name) && !s.admission.Allow(via, s.admission.Limits.ForwardedDetails) {
		return pubsub.ValidationIgnore
	}
	packet, err := s.host.Format.Decode(message.Data)
	details, ok := packet.(wire.Details)
	if err != nil || !ok {
		s.admission.CountRejected(wire.Schema, 1)
		return pubsub.ValidationReject
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latest[name] = numberedDetails{details, message.GetSeqno()}
	return pubsub.ValidationAccept
}

func (d *detailsTopic) of(p consensus.Peer) numberedDetails {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.latest[p]
}

// publishLoop publishes this peer's details at most once per period, and forgets those of departed members.
func (d *detailsTopic) publishLoop() {
	s := d.service
	var repeats repeatFilter
	for ctx := s.host.Context(); ctx.Err() == nil; transport.Sleep(ctx, s.control.period(), nil) {
		d.mu.Lock()
		maps.DeleteFunc(d.latest, func(p consensus.Peer, _ numberedDetails) bool { return !s.table.has(p) })
		d.mu.Unlock()
		if details := d.unsent.Swap(nil); details != nil {
			s.publishNews(d.topic, *details, &repeats)
		}
	}
}

// publish sends a packet on a topic.
func (s *Service) publish(topic *pubsub.Topic, packet wire.Packet) {
	message, err := s.host.Format.Append(nil, packet)
	if err == nil {
		err = topic.Publish(s.host.Context(), message)
	}
	if err != nil && s.host.Context().Err() == nil {
		s.host.Log.Warn("cannot publish", zap.Stringer("topic", topic), zap.Error(err))
		return
	}
	s.host.Sent.Control.Add(int64(len(message)))
}

// PublishDetails queues this peer's details. They replace any that have not been sent yet.
func (s *Service) PublishDetails(details wire.Details) {
	if s.control != nil {
		s.control.details.unsent.Store(&details)
	}
}

// Details returns the latest details of a member, if it has published any.
func (s *Service) Details(p consensus.Peer) (wire.Details, bool) {
	if s.control == nil {
		return wire.Details{}, false
	}
	latest := s.control.details.of(p)
	return latest.Details, latest.seqno != nil
}
