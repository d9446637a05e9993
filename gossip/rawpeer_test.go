package gossip

import (
	"context"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// rawPeer is a host without a mesh, with which tests break the protocol.
type rawPeer struct {
	t       *testing.T
	host    *transport.Host
	key     Key
	target  *testPeer
	inbound chan network.Stream // streams that the mesh opened
}

func newRawPeer(t *testing.T, with *testPeer) *rawPeer {
	t.Helper()
	c := testConfig(t, "raw")
	c.Listen = nil
	return openRawPeer(t, with, c)
}

// openRawPeer is newRawPeer with the key and the network of a configuration.
func openRawPeer(t *testing.T, with *testPeer, c Config) *rawPeer {
	t.Helper()
	c.Hello = with.mesh.config.Hello
	h, err := transport.NewHost(c.withDefaults().transport(nil))
	if err != nil {
		t.Fatal(err)
	}
	s := &rawPeer{t: t, host: h, key: c.Key, target: with, inbound: make(chan network.Stream, 64)}
	t.Cleanup(func() { h.Close() })
	h.SetStreamHandler(framesProtocol, func(stream network.Stream) { s.inbound <- stream })
	s.dial()
	return s
}

func (s *rawPeer) dial() {
	s.t.Helper()
	info := peer.AddrInfo{ID: s.target.key.id, Addrs: s.target.mesh.host.Addrs()}
	if err := s.host.Connect(s.ctx(), info); err != nil {
		s.t.Fatal(err)
	}
}

func (s *rawPeer) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *rawPeer) id() consensus.Peer { return consensus.Peer(s.host.ID().String()) }

func (s *rawPeer) hello() wire.Hello {
	hello := s.target.mesh.admission.Hello()
	hello.Name, hello.Member = "raw", s.sign(wire.Member{Incarnation: 1, Beat: 1, Name: "raw"})
	return hello
}

// sign returns m signed with the raw peer's key.
func (s *rawPeer) sign(m wire.Member) []byte {
	s.t.Helper()
	m.Run = s.target.mesh.host.Format.Run
	return signRecord(s.t, s.key, s.target.mesh.host.Format, m).Signed
}

func signRecord(t *testing.T, k Key, f wire.Format, m wire.Member) identity.Record {
	t.Helper()
	rec, err := identity.Sign(k.private, f, m)
	if err != nil {
		t.Fatal(err)
	}
	return rec
}

// open opens a stream to the target without a handshake.
func (s *rawPeer) open(id protocol.ID) *transport.Stream {
	s.t.Helper()
	stream, err := s.host.NewStream(s.ctx(), s.target.key.id, id)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.wrap(stream)
}

func (s *rawPeer) wrap(stream network.Stream) *transport.Stream {
	s.t.Cleanup(func() { stream.Reset() })
	p := s.host.Wrap(stream)
	p.SetIdleTimeout(testTimeout)
	p.SetWriteTimeout(testTimeout)
	return p
}

// answer makes the raw peer send packets on every membership stream that a peer opens. A peer retries until it is
// closed, and libp2p does not wait for a handler, so the handler may outlive the test and must not use it.
func (s *rawPeer) answer(packets ...wire.Packet) {
	s.host.SetStreamHandler(membership.Protocol, func(stream network.Stream) {
		defer stream.Close()
		p := s.target.mesh.host.Wrap(stream)
		for _, packet := range packets {
			if p.Send(packet) != nil {
				return
			}
		}
	})
}

// link makes the raw peer a neighbour of the target. It returns the stream that it opened and the target's.
func (s *rawPeer) link() (mine, remote *transport.Stream) {
	s.t.Helper()
	if err := s.target.mesh.SetNeighbours(1, []consensus.Peer{s.id()}); err != nil {
		s.t.Fatal(err)
	}
	mine = s.open(framesProtocol)
	s.send(mine, s.hello())
	s.expect(mine, wire.Welcome{})
	remote = s.wrap(<-s.inbound)
	if _, _, err := remote.Receive(); err != nil {
		s.t.Fatal(err)
	}
	s.send(remote, s.hello())
	s.send(remote, wire.Welcome{})
	await(s.t, s.target, func(up Up) bool { return up.Peer == s.id() })
	return mine, remote
}

func (s *rawPeer) send(p *transport.Stream, packet wire.Packet) {
	s.t.Helper()
	if err := p.Send(packet); err != nil {
		s.t.Fatalf("write %+v: %v", packet, err)
	}
}

// expect reads the wanted packet, skipping hellos and heartbeats.
func (s *rawPeer) expect(p *transport.Stream, want wire.Packet) {
	s.t.Helper()
	for {
		got, _, err := p.Receive()
		if err != nil {
			s.t.Fatalf("waiting for %+v: %v", want, err)
		}
		if got == want {
			return
		}
		switch got.(type) {
		case wire.Hello, wire.Ping, wire.Pong:
		default:
			s.t.Fatalf("got %+v, want %+v", got, want)
		}
	}
}
