package transport

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/gologshim"
	ma "github.com/multiformats/go-multiaddr"
)

func TestRankDials(t *testing.T) {
	const relayed = "/ip4/9.9.9.9/tcp/1/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN/p2p-circuit"
	for _, test := range []struct {
		addrs []string
		want  []time.Duration // in the order of the ranking
		first string
	}{
		{[]string{"/ip4/1.1.1.1/udp/1/quic-v1", "/ip4/1.1.1.1/tcp/1"}, []time.Duration{0, quicDelay}, "tcp"},
		{[]string{"/ip4/127.0.0.1/udp/1/quic-v1", "/ip4/127.0.0.1/tcp/1"}, []time.Duration{0, quicDelay / 10}, "tcp"},
		{[]string{"/ip4/1.1.1.1/udp/1/quic-v1"}, []time.Duration{0}, "udp"},
		{[]string{relayed, "/ip4/1.1.1.1/udp/1/quic-v1"}, []time.Duration{0, relayDelay - quicDelay}, "udp"},
		{nil, nil, ""},
	} {
		addrs, err := parseAddrs(test.addrs)
		if err != nil {
			t.Fatal(err)
		}
		got := rankDials(addrs)
		if len(got) != len(test.want) {
			t.Fatalf("%v: %v", test.addrs, got)
		}
		for i := range got {
			if got[i].Delay != test.want[i] || i == 0 && !strings.Contains(got[i].Addr.String(), test.first) {
				t.Errorf("%v: place %d is %v", test.addrs, i, got[i])
			}
		}
	}
}

// The limits allow a whole mesh behind one address, where libp2p's default is 8 connections, but remain finite.
func TestLimitsAllowSharedAddress(t *testing.T) {
	const members = 40
	limits, err := NewLimits(4, members)
	if err != nil {
		t.Fatal(err)
	}
	defer limits.Close()
	for _, addr := range []string{"/ip4/203.0.113.7/tcp/4001", "/ip6/2001:db8::7/tcp/4001"} {
		open := 0
		for range 10 * members {
			scope, err := limits.OpenConnection(network.DirInbound, true, ma.StringCast(addr))
			if err != nil {
				break
			}
			defer scope.Done()
			open++
		}
		if strings.Contains(addr, "ip4") && (open < members || open == 10*members) {
			t.Errorf("%d connections from %s", open, addr)
		}
	}
}

func TestSilenceLibp2p(t *testing.T) {
	silenceLibp2p()
	if gologshim.Logger("test").Enabled(t.Context(), slog.LevelError) {
		t.Error("libp2p logs errors")
	}
}
