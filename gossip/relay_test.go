package gossip

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func traversing(c *Config) { c.Minimal = false }

// hidden returns a peer that does not listen, and that joins through the relay.
func hidden(t *testing.T, name string, relay *testPeer) *testPeer {
	return newPeer(t, name, traversing, func(c *Config) { c.Listen, c.Peers = nil, relay.mesh.Addrs() })
}

func hasPath(p *testPeer, path Path) bool {
	return slices.ContainsFunc(p.mesh.Stats().Neighbours, func(n Neighbour) bool { return n.Path == path })
}

func usesRelay(p *testPeer) bool {
	for _, c := range p.mesh.host.Network().Conns() {
		for _, s := range c.GetStreams() {
			if s.Protocol() == framesProtocol && transport.IsRelayed(c.RemoteMultiaddr()) {
				return true
			}
		}
	}
	return false
}

// Both peers send while the link moves from the relay to a direct connection. It then outlives the relay.
func TestLinkLeavesRelayWithoutLoss(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	relay := newPeer(t, "relay", traversing)
	a, b := hidden(t, "a", relay), hidden(t, "b", relay)
	connect(t, a, b)
	if !hasPath(a, Relayed) || !hasPath(b, Relayed) {
		t.Fatalf("links %+v and %+v", a.mesh.Stats().Neighbours, b.mesh.Stats().Neighbours)
	}
	var seq uint64
	exchange := func() {
		seq++
		a.mesh.Send(b.id(), estimate(seq), false)
		b.mesh.Send(a.id(), estimate(seq), false)
		for _, p := range []*testPeer{a, b} {
			if got := next[Inbound](t, p).Message.(consensus.Estimate).Seq; got != seq {
				t.Fatalf("estimate %d arrived in place of %d", got, seq)
			}
		}
	}
	exchange()
	if _, forwarded := relay.mesh.reach.Forwarded(); forwarded == 0 {
		t.Error("the relay counted no bytes")
	}
	if err := b.mesh.host.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the direct path", func() bool {
		exchange()
		return hasPath(a, Direct) && hasPath(b, Direct) && !usesRelay(a) && !usesRelay(b)
	})
	relay.mesh.Kill()
	exchange()
	for _, p := range []*testPeer{a, b} {
		p.mu.Lock()
		if slices.ContainsFunc(p.log, func(e Event) bool { _, down := e.(Down); return down }) {
			t.Errorf("the link of %s went down", p.mesh.config.Hello.Name)
		}
		p.mu.Unlock()
	}
}

func TestRelayServesOnlyMembers(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	relay := newPeer(t, "relay", traversing, func(c *Config) { c.Timing.Handshake = 2 * time.Second })
	outsider := newRawPeer(t, relay)
	if _, err := client.Reserve(outsider.ctx(), outsider.host, peer.AddrInfo{ID: relay.key.id}); err == nil {
		t.Error("a peer without a handshake got a reservation")
	}
}

func TestMembersWithoutRelayAreUnlinked(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	hub := newPeer(t, "hub", traversing, func(c *Config) { c.NoRelay = true })
	quick := func(c *Config) { c.Listen, c.Peers, c.Timing.Handshake = nil, hub.mesh.Addrs(), 2*time.Second }
	a, b := newPeer(t, "a", traversing, quick), newPeer(t, "b", traversing, quick)
	unlinked := func() (n int) {
		for _, member := range hub.mesh.Members() {
			if member.Peer == a.id() && slices.Contains(member.Unlinked, b.id()) ||
				member.Peer == b.id() && slices.Contains(member.Unlinked, a.id()) {
				n++
			}
		}
		return n
	}
	testkit.Eventually(t, "both reports", func() bool { return unlinked() == 2 })
	if err := b.mesh.host.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the withdrawal of the reports", func() bool { return unlinked() == 0 })
}

// The restarted peer has no contact and another port, so only its address book can bring it back.
func TestRejoinThroughAddressBook(t *testing.T) {
	t.Parallel()
	member := newPeer(t, "member")
	c := testConfig(t, "restarted")
	c.AddressBook = filepath.Join(t.TempDir(), "agent.peers")
	port, _ := member.mesh.host.Addrs()[0].ValueForProtocol(ma.P_TCP)
	c.Peers = []string{"127.0.0.1:" + port}
	first := openPeer(t, c)
	testkit.Eventually(t, "the address book", func() bool {
		text, _ := os.ReadFile(c.AddressBook)
		return strings.Contains(string(text), string(member.id()))
	})
	first.mesh.Close()
	c.Peers, c.Listen = nil, nil
	again := openPeer(t, c)
	testkit.Eventually(t, "the rejoin", func() bool { return knows(again, "member") })
}

// A stream's receive window is 4 MiB. The deadline is before the one that ends every pending connection.
func TestPendingConnectionCannotFillItsWindow(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a", func(c *Config) { c.Timing.Handshake = 2 * testTimeout })
	outsider := newRawPeer(t, a)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	stream, err := outsider.host.NewStream(ctx, a.key.id, "/meshsub/1.1.0") // waits unread for the handshake
	if err != nil {
		t.Fatal(err)
	}
	stream.Write(make([]byte, 512<<10))
	testkit.Eventually(t, "the disconnection", func() bool { return !outsider.host.Connected(a.key.id) })
}
