package membership

import (
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/starling-ml/starling/internal/test/testkit"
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

// The end of a stream must reach GossipSub before the subscriptions at the start of the next one.
func TestStreamsOfOnePeerAreServedInTurn(t *testing.T) {
	t.Parallel()
	a := newService(t, "a")
	b := newService(t, "b", a)
	testkit.Eventually(t, "the connection", func() bool { return len(b.TopicPeers()) > 0 })
	r, err := newResubscriber(a.host, a.host.Go)
	check(t, err)
	var serving atomic.Int32
	together := make(chan int32, 2)
	r.SetStreamHandler("/test", func(in network.Stream) {
		together <- serving.Add(1)
		defer serving.Add(-1)
		if _, err := io.Copy(io.Discard, in); err != nil {
			time.Sleep(50 * time.Millisecond) // as if the handler were descheduled
		}
	})
	for i := range 2 {
		out, err := b.host.NewStream(t.Context(), a.host.ID(), "/test")
		check(t, err)
		_, err = out.Write([]byte{0})
		check(t, err)
		if n := <-together; n != 1 {
			t.Fatalf("stream %d is one of %d that are served at once, want 1", i, n)
		}
	}
}
