package transport

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"
)

// The port first resets a connection, as that of a closing lobby does, and never answers over QUIC.
func TestDiscoverFindsAPeerThatStartsDuringTheAttempt(t *testing.T) {
	t.Parallel()
	open := func(listen ...string) *Host {
		key, _, err := crypto.GenerateEd25519Key(nil)
		if err != nil {
			t.Fatal(err)
		}
		h, err := NewHost(Config{
			Key: key, Listen: listen, Degree: 1, Members: 2, Log: zap.NewNop(),
			Timing:  Timing{Handshake: time.Minute, RetryMin: 20 * time.Millisecond},
			Pending: PendingLimit{Bytes: 1 << 20, Admitted: func(peer.ID) bool { return true }},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		return h
	}
	early, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := early.Addr().(*net.TCPAddr).Port
	tcp, quic := fmt.Sprint("/ip4/127.0.0.1/tcp/", port), fmt.Sprintf("/ip4/127.0.0.1/udp/%d/quic-v1", port)
	dialer, found := open(), make(chan peer.ID, 1)
	go func() {
		id, _ := dialer.Discover(t.Context(), []ma.Multiaddr{ma.StringCast(tcp), ma.StringCast(quic)})
		found <- id
	}()
	conn, err := early.Accept()
	if err == nil {
		err = errors.Join(conn.Close(), early.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	if want, got := open(tcp).ID(), <-found; got != want {
		t.Errorf("found %q, want %s", got, want)
	}
}
