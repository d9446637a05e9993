package membership

import (
	"slices"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

// Replaying a member's old records does not exhaust its rate limits: it can rejoin, and its messages are forwarded.
func TestReplayDoesNotChargeAuthor(t *testing.T) {
	t.Parallel()
	a := newService(t, "a")
	rec := wire.Member{Run: a.host.Format.Run, Incarnation: 1, Beat: 1, Name: "victim"}
	victim := newKey(t, "victim")
	first := signRecord(t, victim, a.host.Format, rec)
	message := func(number byte, s identity.Record) *pubsub.Message {
		data, err := a.host.Format.Append(nil, wire.Announce{Member: s.Signed})
		if err != nil {
			t.Fatal(err)
		}
		return &pubsub.Message{Message: &pb.Message{From: []byte(victim.id), Seqno: []byte{number}, Data: data}}
	}
	attacker := newKey(t, "attacker").id
	a.Learn(first, wire.Announce{})
	rec.Beat, rec.Leaving = 2, true
	a.Learn(signRecord(t, victim, a.host.Format, rec), wire.Announce{})
	for range 256 { // four times the burst of Limits.Messages
		a.filter(t.Context(), attacker, message(1, first))
		a.Learn(first, wire.Announce{})
	}
	next := signRecord(t, victim, a.host.Format, wire.Member{Run: a.host.Format.Run, Incarnation: 2, Name: "victim"})
	if got := a.filter(t.Context(), attacker, message(2, next)); got != pubsub.ValidationAccept {
		t.Errorf("its next message is passed on: %v", got)
	}
	if a.Learn(next, wire.Announce{}); !slices.Contains(peerIDs(a.Members()), next.Peer) {
		t.Error("it cannot come back")
	}
}

func TestInvalidMessagesAreNotPublished(t *testing.T) {
	t.Parallel()
	a := newService(t, "a")
	b := newService(t, "b", a)
	testkit.Eventually(t, "two members", func() bool { return len(b.Members()) == 2 })
	for _, bad := range [][]byte{[]byte("garbage"), nil, encoded(t, b, wire.Ping{}), encoded(t, b, wire.Summary{})} {
		if err := b.control.topic.Publish(t.Context(), bad); err == nil {
			t.Errorf("%q could be published", bad)
		}
	}
}

func encoded(t *testing.T, p *Service, packet wire.Packet) []byte {
	t.Helper()
	b, err := p.host.Format.Append(nil, packet)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
