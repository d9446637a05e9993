package membership

import (
	"slices"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-ml/starling/internal/testkit"
)

// outbound returns the stream on which a service sends topic messages to its only peer, or nil.
func outbound(s *Service) network.Stream {
	for _, conn := range s.host.Network().Conns() {
		for _, stream := range conn.GetStreams() {
			if stream.Stat().Direction == network.DirOutbound &&
				slices.Contains(pubsub.GossipSubDefaultProtocols, stream.Protocol()) {
				return stream
			}
		}
	}
	return nil
}

// The stream in one direction breaks if it used an old connection, as after a peer has changed its address.
func TestTopicsSurviveABrokenStream(t *testing.T) {
	t.Parallel()
	a := newService(t, "a")
	b := newService(t, "b", a)
	subscribed := func() bool {
		return !slices.ContainsFunc([]*Service{a, b}, func(s *Service) bool {
			return len(s.TopicPeers()) == 0 || len(s.control.details.topic.ListPeers()) == 0
		})
	}
	testkit.Eventually(t, "the subscriptions", func() bool { return subscribed() && outbound(a) != nil })
	broken := outbound(a)
	check(t, broken.Reset())
	testkit.Eventually(t, "a new stream", func() bool { return outbound(a) != nil && outbound(a) != broken })
	testkit.Eventually(t, "the subscriptions again", subscribed)
}
