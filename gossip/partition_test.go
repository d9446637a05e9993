package gossip

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/virtual"
)

// cluster is a set of simulated hosts that, like nodes, each derive a ring from their own member list.
type cluster struct {
	simNetwork
	t     *testing.T
	peers []*testPeer
	nodes sync.WaitGroup
}

// withCluster runs a test in virtual time, so its time limits are exact.
func withCluster(t *testing.T, test func(l *cluster)) {
	t.Helper()
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		l := &cluster{simNetwork: sim, t: t}
		test(l)
		for _, p := range l.peers {
			p.mesh.Close()
		}
		l.nodes.Wait()
	})
}

// follow updates a peer's neighbours whenever its member list changes.
func (l *cluster) follow(p *testPeer) *testPeer {
	l.peers = append(l.peers, p)
	l.nodes.Go(func() {
		var list []consensus.Peer
		for p.mesh.host.Context().Err() == nil {
			if now := peerIDs(p.mesh.Members()); !slices.Equal(now, list) {
				list = now
				if err := p.mesh.SetNeighbours(uint64(len(list)), ringNeighbours(list, p.id())); err != nil {
					l.t.Error(err)
				}
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	return p
}

// ringNeighbours returns the peers before and after self in a circular list.
func ringNeighbours(list []consensus.Peer, self consensus.Peer) []consensus.Peer {
	at, n := slices.Index(list, self), len(list)
	around := []consensus.Peer{list[(at+1)%n], list[(at+n-1)%n]}
	slices.Sort(around)
	return slices.DeleteFunc(slices.Compact(around), func(p consensus.Peer) bool { return p == self })
}

func (l *cluster) mesh(n int) []*testPeer {
	l.t.Helper()
	first := l.follow(l.peer(l.t, 0))
	for host := 1; host < n; host++ {
		l.follow(l.peer(l.t, host, first.mesh.Addrs()...))
	}
	l.expectConverged(10*time.Second, "the mesh forms", l.peers)
	return l.peers
}

// expectConverged waits until each of the peers lists exactly those peers as members and has all its links.
func (l *cluster) expectConverged(limit time.Duration, what string, peers []*testPeer) {
	l.t.Helper()
	var want []consensus.Peer
	for _, p := range peers {
		want = append(want, p.id())
	}
	slices.Sort(want)
	start := time.Now()
	for _, p := range peers {
		links := len(ringNeighbours(want, p.id()))
		for !slices.Equal(peerIDs(p.mesh.Members()), want) || len(p.mesh.Stats().Neighbours) != links {
			if time.Since(start) > limit {
				l.t.Fatalf("%s: after %v %s has %d members and %d neighbours, want %d and %d", what, limit,
					p.mesh.config.Hello.Name, len(p.mesh.Members()), len(p.mesh.Stats().Neighbours), len(want), links)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	l.t.Logf("%s: %v", what, time.Since(start).Round(100*time.Millisecond))
}

// expectStable checks that no peer loses a member during d.
func (l *cluster) expectStable(d time.Duration) {
	l.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, p := range l.peers {
			if n := len(p.mesh.Members()); n != len(l.peers) {
				l.t.Fatalf("%s has %d members of %d", p.mesh.config.Hello.Name, n, len(l.peers))
			}
		}
	}
}

// A partition outlasts the tombstones, and the only contact dies before it heals. The halves still merge.
func TestPartitionAndHeal(t *testing.T) {
	withCluster(t, func(l *cluster) {
		const n = 6
		peers := l.mesh(n)
		left, right := slices.Clone(peers[:n/2]), slices.Clone(peers[n/2:])
		l.Drop(func(from, to int) bool { return (from < n/2) != (to < n/2) })
		l.expectConverged(17*time.Second, "the left half is alone", left)
		l.expectConverged(17*time.Second, "the right half is alone", right)
		time.Sleep(time.Minute)
		left[0].mesh.Kill()
		l.expectConverged(12*time.Second, "the left half has lost one", left[1:])
		l.Drop(nil)
		l.expectConverged(20*time.Second, "the halves are one", slices.Concat(left[1:], right))
	})
}

// Suspicion removes a dead member before the announcement timeout of 15 s.
func TestSuspectExpiresEarly(t *testing.T) {
	withCluster(t, func(l *cluster) {
		peers := l.mesh(5)
		l.Drop(func(from, to int) bool { return from == 2 || to == 2 }) // no connection is closed
		l.expectConverged(12*time.Second, "the dead one is out of all lists", slices.Delete(slices.Clone(peers), 2, 3))
	})
}

// Packets between two neighbours are dropped, in one or both directions. The link goes down but both remain
// members.
func TestBrokenLinkKeepsMembers(t *testing.T) {
	for name, both := range map[string]bool{"both ways": true, "one way": false} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(l *cluster) {
				peers := l.mesh(5)
				ids := []consensus.Peer{}
				for _, p := range peers {
					ids = append(ids, p.id())
				}
				slices.Sort(ids)
				a := slices.IndexFunc(peers, func(p *testPeer) bool { return p.id() == ids[1] })
				b := slices.IndexFunc(peers, func(p *testPeer) bool { return p.id() == ids[2] })
				cutAt := time.Now()
				l.Drop(func(from, to int) bool { return from == a && to == b || both && from == b && to == a })
				for _, p := range []*testPeer{peers[a], peers[b]} {
					await(t, p, func(d Down) bool { return d.Peer == ids[1] || d.Peer == ids[2] })
					if took := time.Since(cutAt); took > 7*time.Second {
						t.Errorf("%s noticed after %v", p.mesh.config.Hello.Name, took)
					}
				}
				l.expectStable(30 * time.Second)
			})
		})
	}
}

// A peer that reads no events for a minute keeps its links and its membership.
func TestSlowIsNotDead(t *testing.T) {
	withCluster(t, func(l *cluster) {
		first := l.mesh(3)[0]
		c := l.config(l.t, 3)
		c.Peers = first.mesh.Addrs()
		busy, err := Open(c)
		if err != nil {
			t.Fatal(err)
		}
		l.follow(&testPeer{mesh: busy, key: c.Key})
		l.expectConverged(10*time.Second, "the busy one is there", l.peers)
		for seq := uint64(1); seq <= 20; seq++ {
			for _, p := range l.peers[:3] {
				p.mesh.Send(busy.ID(), estimate(seq), true)
			}
			time.Sleep(100 * time.Millisecond)
		}
		l.expectStable(time.Minute)
		for _, p := range l.peers[:3] {
			p.mu.Lock()
			for _, event := range p.log {
				if down, ok := event.(Down); ok && down.Peer == busy.ID() {
					t.Errorf("%+v", down)
				}
			}
			p.mu.Unlock()
		}
	})
}

// Peers start in random order within a second, each with one contact that may not be running yet.
func TestAnyOrderOfStartGivesOneMesh(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			withCluster(t, func(l *cluster) {
				const n = 7
				ids := make([]string, n)
				for host := range ids {
					ids[host] = string(testConfig(t, fmt.Sprint("peer", host)).Key.Peer())
				}
				for _, host := range random.Perm(n) {
					known := random.IntN(max(host, 1)) // a tree, whatever the order
					l.follow(l.peer(l.t, host, fmt.Sprintf("%s/p2p/%s", virtual.Addr(known), ids[known])))
					time.Sleep(time.Duration(random.IntN(1000/n)) * time.Millisecond)
				}
				l.expectConverged(20*time.Second, "all are one", l.peers)
			})
		})
	}
}
