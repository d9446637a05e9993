package transport

import (
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	ma "github.com/multiformats/go-multiaddr"
)

// closeHook is a connection manager that calls a function when the host closes it.
type closeHook struct {
	connmgr.NullConnMgr
	onClose func()
}

func (c closeHook) Close() error {
	c.onClose()
	return nil
}

func testStack(t *testing.T, manager connmgr.ConnManager) *stack {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := newStack(stackConfig{
		key: key, muxer: yamux.DefaultTransport, dialTimeout: time.Minute, limits: &network.NullResourceManager{},
		host: basichost.HostOpts{ConnManager: manager},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Identify waits for its pushes when it closes, and only the end of its connection interrupts a push.
func TestStackClosesConnectionsBeforeServices(t *testing.T) {
	var local *stack
	local = testStack(t, closeHook{onClose: func() {
		if len(local.Network().Conns()) > 0 {
			t.Error("the host closes its services while a connection is open")
		}
	}})
	silent := testStack(t, connmgr.NullConnMgr{})
	if err := silent.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	info := peer.AddrInfo{ID: silent.ID(), Addrs: silent.Network().ListenAddresses()}
	if err := local.Connect(t.Context(), info); err != nil {
		t.Fatal(err)
	}
	silent.IDService().IdentifyConn(silent.Network().Conns()[0]) // a later answer would make the push unnecessary
	pushed := make(chan struct{}, 1)
	silent.Network().SetStreamHandler(func(s network.Stream) {
		Signal(pushed)
		_, _ = io.Copy(io.Discard, s)
	})
	local.SetStreamHandler("/announced-by-a-push", func(network.Stream) {})
	<-pushed
	if err := local.Close(); err != nil {
		t.Error(err)
	}
}
