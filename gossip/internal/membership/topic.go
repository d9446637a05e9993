package membership

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/wire"
)

// bulletin is the topic on which members announce themselves and tell their progress. Messages are
// signed by their authors and spread from peer to peer.
type bulletin struct {
	mesh      *Service
	topic     *pubsub.Topic
	sub       *pubsub.Subscription
	events    *pubsub.TopicEventHandler
	summaries chan wire.Summary // holds the latest one
	announce  chan struct{}     // asks for an announcement soon
	doubted   chan struct{}     // asks for one now: somebody misses this peer
	random    *rand.Rand        // of publish alone
}

// announceShare is the least time between announcements of any two members: it bounds what the topic
// costs everybody, whatever the size of the mesh.
const announceShare = 100 * time.Millisecond

// announceGap is the least time between two announcements of one member, however often it is asked; in
// a large mesh it is a part of the period. One that somebody misses answers at the next heartbeat.
const announceGap = time.Second

// silentPeriods is the number of announcements a member may miss before it is gone.
const silentPeriods = 5

func (m *Service) openBulletin() (*bulletin, error) {
	router, err := pubsub.NewGossipSub(m.host.Context(), m.admission.PubsubHost(),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictSign),
		pubsub.WithMaxMessageSize(2*wire.MaxControl),
		pubsub.WithLogger(slog.New(slog.DiscardHandler)),
		pubsub.WithRPCLogger(slog.New(slog.DiscardHandler)),
	)
	if err != nil {
		return nil, fmt.Errorf("start the control topic: %w", err)
	}
	name := "starling/1/" + m.host.Format.Run.String()
	if err := router.RegisterTopicValidator(name, m.validate, pubsub.WithValidatorInline(true)); err != nil {
		return nil, fmt.Errorf("start the control topic: %w", err)
	}
	c := &bulletin{
		mesh:      m,
		summaries: make(chan wire.Summary, 1),
		announce:  make(chan struct{}, 1),
		doubted:   make(chan struct{}, 1),
		random:    seed.Stream(0, "bulletin", string(m.roster.self)),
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
	return c, nil
}

// listen takes what other members publish.
func (c *bulletin) listen() {
	for {
		message, err := c.sub.Next(c.mesh.host.Context())
		if err != nil {
			return
		}
		author := message.GetFrom()
		if author == c.mesh.host.ID() {
			continue
		}
		c.mesh.host.Received.Control.Add(int64(len(message.Data)))
		switch packet := message.ValidatorData.(type) {
		case announced:
			c.mesh.Learn(packet.Record, packet.Announce)
		case wire.Summary:
			c.mesh.config.OnSummary(consensus.Peer(author.String()), packet)
		}
	}
}

// publish announces this peer and its summaries in time.
func (c *bulletin) publish() {
	due := time.NewTimer(0)
	defer due.Stop()
	progress := time.NewTimer(0)
	defer progress.Stop()
	var summary *wire.Summary
	var announced time.Time
	for {
		select {
		case <-c.mesh.host.Context().Done():
			return
		case s := <-c.summaries:
			summary = &s
		case <-c.announce:
			due.Reset(max(0, max(announceGap, c.period()/silentPeriods)-time.Since(announced)) + c.upTo(announceShare))
		case <-c.doubted:
			due.Reset(max(0, c.mesh.host.Timing.Heartbeat-time.Since(announced)))
		case <-due.C:
			c.speak(false)
			announced = time.Now()
			due.Reset(c.jitter(c.period()))
		case <-progress.C:
			if summary != nil {
				c.send(*summary)
				summary = nil
			}
			progress.Reset(c.jitter(c.period() / 3))
		}
	}
}

func (c *bulletin) jitter(d time.Duration) time.Duration { return d*3/4 + c.upTo(d/2) }

func (c *bulletin) upTo(d time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(d) + 1))
}

// period is the time between two announcements of this peer.
func (c *bulletin) period() time.Duration {
	return max(c.mesh.host.Timing.AnnounceEvery, announceShare*time.Duration(len(c.mesh.roster.alive())))
}

// speak announces this peer, or that it leaves.
func (c *bulletin) speak(leaving bool) {
	said, err := c.mesh.config.Signer.Next(leaving)
	if err != nil {
		c.mesh.host.Log.Warn("cannot announce this peer", zap.Error(err))
		return
	}
	c.send(wire.Announce{Member: said.Signed})
}

func (c *bulletin) send(packet wire.Packet) {
	message, err := c.mesh.host.Format.Append(nil, packet)
	if err == nil {
		err = c.topic.Publish(c.mesh.host.Context(), message)
	}
	if err != nil && c.mesh.host.Context().Err() == nil {
		c.mesh.host.Log.Warn("cannot publish on the control topic", zap.Error(err))
		return
	}
	c.mesh.host.Sent.Control.Add(int64(len(message)))
}

// watch announces this peer soon when another one appears on the topic next to it, since what was
// said before did not reach that one.
func (c *bulletin) watch() {
	for {
		neighbour, err := c.events.NextPeerEvent(c.mesh.host.Context())
		if err != nil {
			return
		}
		if neighbour.Type == pubsub.PeerJoin {
			transport.Signal(c.announce)
		}
	}
}

// refute lets this peer say that it is there.
func (c *bulletin) refute() { transport.Signal(c.doubted) }

// Publish queues a summary for the control topic. It replaces one that has not been sent yet.
func (m *Service) Publish(summary wire.Summary) {
	if m.bulletin == nil {
		return
	}
	for {
		select {
		case m.bulletin.summaries <- summary:
			return
		case <-m.bulletin.summaries:
		}
	}
}

// TopicPeers returns the directly connected peers on the control topic.
func (m *Service) TopicPeers() []peer.ID {
	if m.bulletin == nil {
		return nil
	}
	return m.bulletin.topic.ListPeers()
}

// Leave tells the members that are not neighbours.
func (m *Service) Leave() {
	if len(m.TopicPeers()) > 0 {
		m.bulletin.speak(true)
	}
}
