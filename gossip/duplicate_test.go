package gossip

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/wire"
)

// Two agents share an identity. A neighbour notifies both, the later one keeps the links, and the other peers see
// one stable member.
func TestSameKey(t *testing.T) {
	withCluster(t, func(l *cluster) {
		peers := l.mesh(4)
		original := peers[3]
		c := l.config(l.t, 9)
		c.Key, c.Hello.Name, c.Peers = original.key, "copy", peers[0].mesh.Addrs()
		copied := l.follow(openPeer(l.t, c))
		if got := next[SameKey](l.t, original); got.Other != "copy at 10.0.0.10" || !got.Earlier || got.By == "" {
			l.t.Errorf("the original is told %+v", got)
		}
		if got := next[SameKey](l.t, copied); got.Other != "peer3 at 10.0.0.4" || got.Earlier || got.By == "" {
			l.t.Errorf("the copy is told %+v", got)
		}
		others := append(peers[:3:3], copied)
		l.expectConverged(20*time.Second, "the copy takes part", others)
		l.peers = others
		l.expectStable(time.Minute)
		downs := 0
		for _, p := range peers[:3] {
			p.mu.Lock()
			for _, event := range p.log {
				if down, ok := event.(Down); ok && down.Peer == original.id() {
					downs++
				}
			}
			p.mu.Unlock()
		}
		if downs > 6 {
			l.t.Errorf("links to the two went down %d times", downs)
		}
		l.peers = append(l.peers, original)
	})
}

// An agent has another agent with the same identity as its contact. Both report it.
func TestDuplicateAsContact(t *testing.T) {
	t.Parallel()
	original := newPeer(t, "original")
	c := testConfig(t, "original")
	c.Hello.Name, c.Peers = "copy", original.mesh.Addrs()
	copied := openPeer(t, c)
	for _, p := range []*testPeer{original, copied} {
		if got := next[SameKey](t, p); got.Other != "an agent at 127.0.0.1" || got.By != "" || got.Earlier {
			t.Errorf("%+v", got)
		}
	}
}

// A peer that restarts immediately, after Close or Kill, is not mistaken for a duplicate.
func TestRejoin(t *testing.T) {
	t.Parallel()
	a := newPeer(t, "a")
	c := testConfig(t, "c")
	c.Peers = a.mesh.Addrs()
	for incarnation := range 20 {
		p := openPeer(t, c)
		for one, other := range map[*testPeer]*testPeer{a: p, p: a} {
			if err := one.mesh.SetNeighbours(uint64(incarnation), []consensus.Peer{other.id()}); err != nil {
				t.Fatal(err)
			}
		}
		await(t, a, func(up Up) bool { return up.Peer == p.id() })
		next[Up](t, p)
		if !knows(a, "c") {
			t.Fatalf("incarnation %d: the neighbour is not a member", incarnation)
		}
		p.mesh.Send(a.id(), estimate(1), false)
		await(t, p, func(e Delivered) bool { return e.Seq == 1 })
		if incarnation%2 == 0 {
			p.mesh.Close()
		} else {
			p.mesh.Kill()
		}
		if got := saw[SameKey](a) || saw[SameKey](p); got {
			t.Fatalf("incarnation %d: a restart was reported as a duplicate", incarnation)
		}
	}
}

// A claim of a duplicate identity without valid evidence is rejected, on inbound and outbound streams.
func TestDuplicateClaimNeedsEvidence(t *testing.T) {
	t.Parallel()
	claim := *wire.NewRefuse(wire.CodeSameKey, "a copy at 192.0.2.1")
	for name, tell := range map[string]func(a *testPeer, s *rawPeer){
		"raw": func(_ *testPeer, s *rawPeer) { s.send(s.open(membership.Protocol), claim) },
		"contact": func(a *testPeer, s *rawPeer) {
			other := s.sign(wire.Member{Incarnation: 1 << 63})
			s.answer(s.hello(), claim, wire.Announce{Member: other})
			_, _, err := a.mesh.admission.OpenStream(t.Context(), s.host.ID(), membership.Protocol)
			a.mesh.admission.ReportError(s.host.ID(), err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := newPeer(t, "a"), newPeer(t, "b")
			connect(t, a, b)
			tell(a, newRawPeer(t, a))
			if got := next[Rejected](t, a); got.Reason != wire.Token {
				t.Errorf("%+v", got)
			}
			if saw[SameKey](a) || a.mesh.admission.Banned(b.key.id) {
				t.Error("the claim was accepted")
			}
		})
	}
}
