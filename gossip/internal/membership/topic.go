package membership

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/wire"
)

// controlTopic is the GossipSub topic on which members publish signed announcements and progress summaries.
type controlTopic struct {
	service   *Service
	topic     *pubsub.Topic
	sub       *pubsub.Subscription
	events    *pubsub.TopicEventHandler
	details   *detailsTopic
	summary   atomic.Pointer[wire.Summary] // the latest unsent summary
	suspected chan struct{}                // requests an announcement that refutes a suspicion
	random    *rand.Rand                   // used only by publishLoop
}

// periodPerMember scales the announcement period with the number of members, which keeps the topic's total message
// rate independent of the size of the mesh.
const periodPerMember = 100 * time.Millisecond

// minAnnounceGap is the minimum time before an early announcement; a large mesh uses a fraction of the period
// instead. A refutation waits at most one heartbeat.
const minAnnounceGap = time.Second

// silentPeriods is the number of periods without an announcement after which a member expires.
const silentPeriods = 5

// routerParams lowers GossipSub's mesh degree from 6, because a peer receives each message once per mesh peer. The
// upper bound stays, since a peer with few connections depends on those that accept it. Peers outside the mesh still
// offer missed messages every second.
func (s *Service) routerParams() pubsub.GossipSubParams {
	p := pubsub.DefaultGossipSubParams()
	p.D, p.Dlo, p.Dscore, p.Dout, p.Dlazy = 4, 3, 2, 1, 4
	p.HeartbeatInitialDelay = s.host.UntilTick(p.HeartbeatInterval)
	return p
}

func (s *Service) joinTopic() (*controlTopic, error) {
	name := "starling/1/" + s.host.Format.Run.String()
	details := name + "/details"
	host, err := newResubscriber(s.admission.PubsubHost(), s.host.Go, name, details)
	if err != nil {
		return nil, fmt.Errorf("encode the subscriptions of the control topic: %w", err)
	}
	router, err := pubsub.NewGossipSub(s.host.Context(), host,
		pubsub.WithMessageSignaturePolicy(pubsub.StrictSign),
		pubsub.WithGossipSubParams(s.routerParams()),
		pubsub.WithMaxMessageSize(2*wire.MaxControl),
		pubsub.WithLogger(slog.New(slog.DiscardHandler)),
		pubsub.WithRPCLogger(slog.New(slog.DiscardHandler)),
	)
	if err != nil {
		return nil, fmt.Errorf("start GossipSub: %w", err)
	}
	if err := router.RegisterTopicValidator(name, s.filter, pubsub.WithValidatorInline(true)); err != nil {
		return nil, fmt.Errorf("register the filter of the control topic: %w", err)
	}
	c := &controlTopic{
		service:   s,
		suspected: make(chan struct{}, 1),
		random:    seed.Stream(0, "bulletin", string(s.table.self)),
	}
	if c.topic, err = router.Join(name); err != nil {
		return nil, fmt.Errorf("join the control topic: %w", err)
	}
	if c.sub, err = c.topic.Subscribe(); err != nil {
		return nil, fmt.Errorf("subscribe to the control topic: %w", err)
	}
	if c.events, err = c.topic.EventHandler(); err != nil {
		return nil, fmt.Errorf("follow the control topic: %w", err)
	}
	c.details, err = s.joinDetails(router, details)
	return c, err
}

// receiveLoop handles the messages of other members.
func (c *controlTopic) receiveLoop() {
	for {
		message, err := c.sub.Next(c.service.host.Context())
		if err != nil {
			return
		}
		author := message.GetFrom()
		if author == c.service.host.ID() {
			continue
		}
		c.service.host.Received.Control.Add(int64(len(message.Data)))
		switch packet := message.ValidatorData.(type) {
		case announcement:
			c.service.Learn(packet.Record, packet.Announce)
		case wire.Summary:
			c.service.config.OnSummary(consensus.Peer(author.String()), packet)
		}
	}
}

// publishLoop schedules this peer's announcements and summaries.
func (c *controlTopic) publishLoop() {
	due := time.NewTimer(0)
	defer due.Stop()
	progress := time.NewTimer(0)
	defer progress.Stop()
	var announced time.Time
	var summaries repeatFilter
	for {
		select {
		case <-c.service.host.Context().Done():
			return
		case <-c.service.requested:
			due.Reset(max(0, max(minAnnounceGap, c.period()/silentPeriods)-time.Since(announced)) + c.upTo(periodPerMember))
		case <-c.suspected:
			c.service.table.arrivals.Add(1) // a member may have removed this peer and forgotten its details
			due.Reset(max(0, c.service.host.Timing.Heartbeat-time.Since(announced)))
		case <-due.C:
			c.announce(false)
			announced = time.Now()
			due.Reset(untilSlot(announced, c.jitter(c.period()), c.service.host.Timing.AnnounceEvery/slotsPerPeriod))
		case <-progress.C:
			if summary := c.summary.Swap(nil); summary != nil {
				c.service.publishNews(c.topic, *summary, &summaries)
			}
			progress.Reset(c.jitter(c.period() / 3))
		}
	}
}

// slotsPerPeriod is the number of instants in Timing.AnnounceEvery at which routine announcements are published.
const slotsPerPeriod = 3

// untilSlot lengthens a delay so that it ends at a multiple of slot on the wall clock. Members whose clocks
// agree then receive several announcements in one wake-up. Nothing else depends on their agreement.
func untilSlot(now time.Time, delay, slot time.Duration) time.Duration {
	return now.Add(delay + slot/2).Round(slot).Sub(now)
}

func (c *controlTopic) jitter(d time.Duration) time.Duration { return d*3/4 + c.upTo(d/2) }

func (c *controlTopic) upTo(d time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(d) + 1))
}

// period returns the interval between this peer's announcements.
func (c *controlTopic) period() time.Duration {
	return max(c.service.host.Timing.AnnounceEvery, periodPerMember*time.Duration(c.service.table.size()))
}

// announce signs and publishes a new record.
func (c *controlTopic) announce(leaving bool) {
	rec, err := c.service.config.Signer.Next(leaving)
	if err != nil {
		c.service.host.Log.Warn("cannot announce this peer", zap.Error(err))
		return
	}
	c.service.learnSelf(rec)
	c.service.publish(c.topic, wire.Announce{Member: rec.Signed})
}

// watchPeers requests an announcement whenever a connected peer subscribes, because that peer missed the earlier
// ones.
func (c *controlTopic) watchPeers() {
	for {
		neighbour, err := c.events.NextPeerEvent(c.service.host.Context())
		if err != nil {
			return
		}
		if neighbour.Type == pubsub.PeerJoin {
			c.service.table.arrivals.Add(1)
			transport.Signal(c.service.requested)
		}
	}
}

// Publish queues a summary for the control topic. It replaces one that has not been sent yet.
func (s *Service) Publish(summary wire.Summary) {
	if s.control != nil {
		s.control.summary.Store(&summary)
	}
}

// TopicPeers returns the directly connected peers on the control topic.
func (s *Service) TopicPeers() []peer.ID {
	if s.control == nil {
		return nil
	}
	return s.control.topic.ListPeers()
}

// Leave announces that this peer is shutting down.
func (s *Service) Leave() {
	if len(s.TopicPeers()) > 0 {
		if summary := s.control.summary.Swap(nil); summary != nil { // it may say that this peer has finished
			s.publish(s.control.topic, *summary)
		}
		s.control.announce(true)
	}
}
