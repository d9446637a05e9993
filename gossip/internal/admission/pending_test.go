package admission

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// The busiest subnet loses its oldest connection, and connections of admitted peers are not pending.
func TestPendingConns(t *testing.T) {
	p := newPendingConns(4, time.Minute)
	now := time.Unix(1000, 0)
	conns := map[string]*fakeConn{}
	enter := func(at string, id peer.ID) string {
		t.Helper()
		now = now.Add(time.Second)
		conns[at] = &fakeConn{at}
		out := p.Add(ma.StringCast(at), id, conns[at], now)
		if out == nil {
			return ""
		}
		return out.(*fakeConn).at
	}
	for _, step := range []struct {
		at  string
		id  peer.ID
		out string
	}{
		{"/ip4/1.1.1.1/tcp/1", "", ""},
		{"/ip4/2.2.2.2/tcp/1", "", ""},
		{"/ip4/2.2.2.2/tcp/2", "x", ""},
		{"/ip4/2.2.2.2/tcp/2", "y", ""}, // the same connection, after TLS
		{"/ip6/1:2:3:400::1/tcp/1", "", ""},
		{"/ip4/3.3.3.3/tcp/1", "z", "/ip4/2.2.2.2/tcp/1"},
		{"/ip6/1:2:3:4ff::2/tcp/1", "", "/ip4/1.1.1.1/tcp/1"}, // a tie evicts the oldest
		{"/ip4/4.4.4.4/tcp/1", "", "/ip6/1:2:3:400::1/tcp/1"}, // two share a /56
	} {
		if out := enter(step.at, step.id); out != step.out {
			t.Errorf("%s: %q was evicted, want %q", step.at, out, step.out)
		}
	}
	if !p.Admit("y") || p.Admit("y") || len(p.conns) != 3 {
		t.Errorf("after y was admitted %d wait", len(p.conns))
	}
	if enter("/ip4/2.2.2.2/tcp/3", "y"); len(p.conns) != 3 {
		t.Error("a second connection of an admitted peer waits")
	}
	if out := p.Expire(now.Add(30 * time.Second)); len(out) != 0 {
		t.Errorf("%d are overdue early", len(out))
	}
	if out := p.Expire(now.Add(2 * time.Minute)); len(out) != 3 || len(p.conns) != 0 {
		t.Errorf("%d are overdue", len(out))
	}
	asked := make(chan bool)
	go func() { asked <- p.await(t.Context(), "late") }()
	for { // until await has registered
		p.mu.Lock()
		waits := p.peers["late"] != nil
		p.mu.Unlock()
		if waits {
			break
		}
		runtime.Gosched()
	}
	p.remove(ma.StringCast("/ip4/5.5.5.5/tcp/1"), "late", func(peer.ID) bool { return false })
	if <-asked || len(p.peers) != 1 {
		t.Errorf("a disconnected peer was admitted, or is remembered: %d", len(p.peers))
	}
}

// No limit refuses members that all connect at once, twice each, from one public address.
func TestMeshBehindOneRouter(t *testing.T) {
	for _, members := range []int{2, 40, 256} {
		limits, err := transport.NewLimits(4, members)
		if err != nil {
			t.Fatal(err)
		}
		defer limits.Close()
		p := newPendingConns(transport.MaxPendingConns(members), time.Minute)
		now := time.Unix(1000, 0)
		for i := range 2 * (members - 1) {
			at := ma.StringCast(fmt.Sprintf("/ip4/203.0.113.7/tcp/%d", 10_000+i))
			id := peer.ID(fmt.Sprint(i % (members - 1)))
			if out := p.Add(at, id, &fakeConn{}, now); out != nil {
				t.Fatalf("%d members: connection %d pushes another one out", members, i)
			}
			scope, err := limits.OpenConnection(network.DirInbound, true, at)
			if err == nil {
				err = scope.SetPeer(id)
			}
			if err != nil {
				t.Fatalf("%d members: connection %d: %v", members, i, err)
			}
			p.Admit(id)
		}
	}
}

type fakeConn struct{ at string }

func (*fakeConn) Close() error { return nil }
