//go:build linux && netns

package netlab

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"
)

// startNine starts one public peer, six behind cone routers and two behind symmetric ones, in that order. It returns
// how long they take to have all their neighbours.
func startNine(l *Lab) ([]*Host, time.Duration) {
	l.t.Helper()
	hosts := add(l, Public, Cone, Cone, Cone, Cone, Cone, Cone, Symmetric, Symmetric)
	start(hosts)
	return hosts, l.Wait("all have their neighbours", all(complete(hosts...), degree(len(hosts)-1, hosts...)))
}

func TestNinePeers(t *testing.T) {
	l := parallelLab(t)
	hosts, _ := startNine(l)
	public, cones, symmetric := hosts[0], hosts[1:7], hosts[7:]
	l.Wait("all links are on their best paths", all(complete(hosts...), onBestPaths(hosts...)))
	l.Wait("all links deliver", averaging(time.Now(), hosts...))

	killed := time.Now()
	public.Stop(syscall.SIGKILL)
	l.Wait("peers without a relay say so", cannotLink(killed, symmetric...))
	l.Wait("punched links deliver", averaging(time.Now(), cones...))
	checkNoLinkFailed(t, killed, cones...)
}

// TestPunchKeepsLink has a full graph, which keeps every edge as peers join, so no link has a reason to go down.
func TestPunchKeepsLink(t *testing.T) {
	l := parallelLab(t)
	hosts := add(l, Public, Cone, Cone)
	start(hosts)
	l.Wait("the link is punched", all(complete(hosts...), degree(2, hosts...), onBestPaths(hosts...)))
	// The agents close the relayed connection some time after the punch.
	l.Wait("it delivers 5 s later", averaging(time.Now().Add(5*time.Second), hosts...))
	for _, h := range hosts {
		if slices.ContainsFunc(h.Events("link"), func(e Event) bool { return !e.Up }) {
			t.Errorf("%s: a link went down", h.Name)
		}
	}
}

func TestSecondRelay(t *testing.T) {
	l := parallelLab(t)
	hosts, _ := startNine(l)
	second := l.Host("second", Public) // it joins last, so the first one carries the relayed links
	second.Start(via(hosts[0].Listening())...)
	hosts = append(hosts, second)
	l.Wait("the second public peer has joined", complete(hosts...))

	hosts[0].Stop(syscall.SIGKILL)
	rest := hosts[1:]
	l.Wait("links move to the second relay", all(each(hosts[7:9], func(_ *Host, s State) error {
		if links := len(neighbours(s, rest)); links < len(rest)-1 {
			return fmt.Errorf("%d of %d neighbours", links, len(rest)-1)
		}
		return nil
	}), averaging(time.Now().Add(time.Second), rest...)))
}

// Models for the digits, and the size of one estimate.
const (
	mediumModel = "train.task.model=mlp-256"
	mediumBytes = 4 * 19210
	largeModel  = "train.task.model=mlp-1024" // 307 kB
)

func TestRelayKilledMidFrame(t *testing.T) {
	l := parallelLab(t)
	hosts := add(l, Public, Symmetric, Symmetric, Public)
	first, a, b, second := hosts[0], hosts[1], hosts[2], hosts[3]
	// A frame takes 3 s through the first relay and the next is always ready, so the relay is always within a frame.
	training := []string{largeModel, "train.recipe=swift", "train.local_steps=1"}
	addr := start(hosts[:1], append(training, "network.relay_limit=100kB/s")...)
	a.Start(via(addr, training...)...)
	b.Start(via(addr, training...)...)
	l.Wait("the relayed link delivers", averaging(time.Now(), a, b))
	second.Start(via(addr, training...)...)
	l.Wait("the second public peer has joined", all(complete(hosts...), degree(3, hosts...)))

	first.Stop(syscall.SIGKILL)
	l.Wait("the relayed link delivers again", averaging(time.Now().Add(time.Second), a, b))
	l.Wait("the other links deliver", averaging(time.Now(), a, b, second))
}

func TestRelayLimit(t *testing.T) {
	const limit, skipped, measured = 150e3, 4, 8 // the first estimates may pass as a burst
	l := parallelLab(t)
	hosts := add(l, Public, Symmetric, Symmetric)
	// Each peer offers 770 kB/s.
	start(hosts, mediumModel, "train.recipe=swift", "train.local_steps=1", "worker.compute.step=100ms",
		"network.relay_limit=150kB/s")
	l.Wait("the link is relayed", all(complete(hosts...), degree(2, hosts...), onBestPaths(hosts...)))
	var times []time.Time
	l.Wait("estimates cross the relay", func() error {
		if times = arrivals(hosts[1], hosts[2], time.Time{}); len(times) <= skipped+measured {
			return fmt.Errorf("%d estimates", len(times))
		}
		return nil
	})
	rate := measured * mediumBytes / times[skipped+measured].Sub(times[skipped]).Seconds()
	t.Logf("%.0f kB/s in one direction", rate/1e3)
	if rate > 1.5*limit {
		t.Errorf("the relay exceeds its limit of %.0f kB/s", limit/1e3)
	}
}

func TestRelayOff(t *testing.T) {
	t.Parallel()
	for name, kinds := range map[string][]Kind{
		"three": {Public, Symmetric, Symmetric},
		"five":  {Public, Symmetric, Symmetric, Public, Public},
	} {
		t.Run(name, func(t *testing.T) {
			l := parallelLab(t)
			hosts := add(l, kinds...)
			SortIDs(hosts...) // the symmetric peers are adjacent in the ring
			start(hosts, "network.relay=false", "topology.graph=ring")
			l.Wait("the graph omits the impossible edge", complete(hosts...))
			l.Wait("the symmetric peers say why", cannotLink(time.Time{}, hosts[1:3]...))
			l.Wait("all links deliver", all(complete(hosts...), averaging(time.Now(), hosts...)))
			for _, h := range hosts {
				if slices.ContainsFunc(h.Events("link"), func(e Event) bool { return e.Path == "relayed" }) {
					t.Errorf("%s had a relayed link", h.Name)
				}
			}
		})
	}
}

// TestFirewall has a host whose public address misleads: it needs a relay, and cannot be one.
func TestFirewall(t *testing.T) {
	l := parallelLab(t)
	hosts := add(l, Public, Firewalled, Cone, Symmetric)
	start(hosts)
	l.Wait("all have their neighbours", all(complete(hosts...), degree(3, hosts...)))
	l.Wait("all links deliver", averaging(time.Now(), hosts...))
}
