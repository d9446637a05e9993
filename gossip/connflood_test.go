package gossip

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// dialRaw connects with a random key, using only TCP, TLS and yamux.
func dialRaw(ctx context.Context, at string, id peer.ID) (network.MuxedConn, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, err
	}
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: yamux.DefaultTransport}}
	security, err := libp2ptls.New(libp2ptls.ID, key, muxers)
	if err != nil {
		return nil, err
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", at)
	if err != nil {
		return nil, err
	}
	if err := negotiate(conn, libp2ptls.ID); err != nil {
		conn.Close()
		return nil, err
	}
	secure, err := security.SecureOutbound(ctx, conn, id)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return yamux.DefaultTransport.NewConn(secure, false, nil)
}

// negotiate selects a protocol with multistream-select.
func negotiate(conn io.ReadWriter, id protocol.ID) error {
	lines := ""
	for _, line := range []string{"/multistream/1.0.0\n", string(id) + "\n"} {
		lines += string(rune(len(line))) + line
	}
	if _, err := io.WriteString(conn, lines); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, len(lines)))
	return err
}

// floodConns opens idle TCP connections, and TLS connections with the maximum number of pending streams.
func floodConns(t *testing.T, p *testPeer) {
	t.Helper()
	at := strings.Replace(strings.TrimPrefix(p.mesh.host.Addrs()[0].String(), "/ip4/"), "/tcp/", ":", 1)
	for range 2000 {
		conn, err := net.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
	}
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for range 30 {
				conn, err := dialRaw(t.Context(), at, p.key.id)
				if err != nil {
					continue // evicted during the TLS handshake
				}
				t.Cleanup(func() { conn.Close() })
				for range admission.MaxPendingStreams {
					if stream, err := conn.OpenStream(t.Context()); err == nil {
						stream.Write(make([]byte, 1000)) // the connection may be closed by now
					}
				}
			}
		})
	}
	all.Wait()
}

// pendingConnCost is the memory bound in docs/reference/THREATS.md for a pending connection and its streams.
const pendingConnCost = 400 << 10

// During a flood of unauthenticated connections, links stay up, a new peer can join and memory is bounded.
func TestConnectionFlood(t *testing.T) { // not parallel: it measures memory
	small := func(c *Config) { c.Minimal, c.Degree, c.Members = false, 4, 8 }
	a, b := newPeer(t, "a", small), newPeer(t, "b", small)
	connect(t, a, b)
	before := heap()
	floodConns(t, a)
	waiting := a.mesh.admission.Gater.Pending.Len()
	room := transport.MaxPendingConns(8)
	if waiting > room {
		t.Errorf("%d pending connections, want at most %d", waiting, room)
	}
	if cost := heap() - before; cost > float64(room*pendingConnCost) {
		t.Errorf("%.1f MB for %d pending connections", cost/1e6, waiting)
	}
	c := newPeer(t, "c", small, func(c *Config) { c.Peers = a.mesh.Addrs() })
	testkit.Eventually(t, "the newcomer", func() bool { return knows(a, "c") && knows(c, "a") })
	a.mesh.Send(b.id(), estimate(1), false)
	await(t, a, func(e Delivered) bool { return e.Seq == 1 })
	if saw[Down](a) || saw[Down](b) {
		t.Error("the link between the two went down")
	}
}

// A peer without a handshake has no access to the control topic and is eventually disconnected.
func TestPendingPeerIsIsolated(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	s := newRawPeer(t, a)
	got := make(chan protocol.ID, 16)
	for _, id := range pubsub.GossipSubDefaultProtocols {
		s.host.SetStreamHandler(id, func(stream network.Stream) { got <- stream.Protocol() })
	}
	topic, err := s.host.NewStream(s.ctx(), a.key.id, pubsub.GossipSubDefaultProtocols...)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := topic.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	b := newPeer(t, "b", func(c *Config) { c.Peers = a.mesh.Addrs() }) // connects later but is admitted
	testkit.Eventually(t, "a peer on the control topic", func() bool { return len(a.mesh.members.TopicPeers()) > 0 })
	if peers := a.mesh.members.TopicPeers(); len(peers) != 1 || peers[0] != b.key.id {
		t.Errorf("on the control topic are %v", peers)
	}
	for _, conn := range a.mesh.admission.Gater.Pending.Expire(time.Now().Add(time.Minute)) {
		conn.Close()
	}
	if n, err := topic.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("read %d bytes of the control topic", n)
	}
	testkit.Eventually(t, "the end of the connection", func() bool {
		return s.host.Network().Connectedness(a.key.id) != network.Connected
	})
	select {
	case id := <-got:
		t.Errorf("%s was opened to a pending peer", id)
	default:
	}
}
