package admission

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// newController starts a controller on loopback. It keeps the connections of banned peers until the test ends.
func newController(t *testing.T, name string) *Controller {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	check(err)
	id, err := peer.IDFromPrivateKey(key)
	check(err)
	timing := transport.Timing{
		Heartbeat: time.Second, DeadAfter: time.Minute, Handshake: time.Minute, AnnounceEvery: time.Minute, Ban: time.Hour,
	}
	hello := wire.Hello{Name: name, RunName: t.Name(), Signature: wire.Signature{{Name: "w", Shape: []int{1}}}}
	gater := NewGater(id, 256, timing, func(Duplicate) {})
	h, err := transport.NewHost(transport.Config{
		Key: key, Format: wire.Format{Run: wire.RunHash(t.Name()), Signature: hello.Signature.Hash(), Params: 1},
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Minimal: true, Timing: timing, Log: zap.NewNop(), Gater: gater,
	})
	check(err)
	t.Cleanup(func() {
		h.Seal()
		h.Cancel()
		h.Close()
		h.Wait()
	})
	signer, err := identity.NewSigner(h, name)
	check(err)
	ended := t.Context().Done()
	c, err := New(h, gater, Config{
		Hello: hello, Signer: signer, OnAdmit: func(peer.ID) {},
		OnReject: func(peer.ID, wire.Reason, string, int) {}, OnBan: func(peer.ID, wire.Refuse) { <-ended },
	})
	check(err)
	return c
}

func TestBannedPeerGetsNoStreamOnItsOpenConnection(t *testing.T) {
	t.Parallel()
	const protocol = "/test"
	server, client := newController(t, "server"), newController(t, "client")
	server.Serve(protocol, nil, func(s *transport.Stream, _ identity.Record) { s.Close() })
	id := server.host.ID()
	if err := client.host.Connect(t.Context(), peer.AddrInfo{ID: id, Addrs: server.host.Addrs()}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := client.OpenStream(t.Context(), id, protocol); err != nil {
		t.Fatalf("before the ban: %v", err)
	}
	server.Ban(client.host.ID(), "a test")
	if _, _, err := client.OpenStream(t.Context(), id, protocol); err == nil {
		t.Error("a banned peer passed the handshake")
	}
	if !client.host.Connected(id) {
		t.Error("the connection was closed, so the handshake was not tested")
	}
}
