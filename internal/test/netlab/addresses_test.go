//go:build linux && netns

package netlab

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDockerAndVPN(t *testing.T) {
	l := parallelLab(t)
	remote, a := l.Host("remote", Public), l.Host("a", Cone)
	b := a.Router().Host("b")
	b.Connect()
	a.AddInterface("tun0", "10.8.0.6/24")
	a.AddInterface("docker0", "172.17.0.1/16")
	b.AddInterface("docker0", "172.17.0.1/16")
	a.Start(via(start([]*Host{remote}))...)
	addr := a.Listening()
	if !strings.Contains(addr, a.IP.String()) {
		t.Fatalf("the first printed address is %s, want one at %s", addr, a.IP)
	}
	b.Start(via(addr)...)
	hosts := []*Host{remote, a, b}
	l.Wait("all links deliver", meshed(time.Now(), hosts))
	l.Wait("the others know addresses of a", each([]*Host{remote, b}, func(h *Host, s State) error {
		addrs := s.Member(a).Addrs
		if len(addrs) == 0 {
			return fmt.Errorf("no address of %s", a.Name)
		}
		for _, useless := range []string{"/ip4/127.", "/ip6/::1/", "/ip4/172.17."} {
			if slices.ContainsFunc(addrs, func(addr string) bool { return strings.HasPrefix(addr, useless) }) {
				t.Errorf("%s was told an address %s: %v", h.Name, useless, addrs)
			}
		}
		return nil
	}))
}

func TestOnlyIPv6(t *testing.T) {
	t.Parallel()
	t.Run("mdns", func(t *testing.T) {
		l := parallelLab(t)
		router := l.Router(Cone)
		hosts := []*Host{router.Host("a"), router.Host("b")}
		for _, h := range hosts {
			h.OnlyIPv6()
			h.Start()
		}
		l.Wait("the link delivers", averaging(time.Now(), hosts...))
	})
	t.Run("peer", func(t *testing.T) {
		l := parallelLab(t)
		hosts := add(l, Public, Public)
		for _, h := range hosts {
			h.OnlyIPv6()
		}
		start(hosts)
		l.Wait("the link delivers", averaging(time.Now(), hosts...))
	})
}

func TestPeerAddressForms(t *testing.T) {
	t.Parallel()
	for name, form := range map[string]string{
		"ip-port":   "IP:4001",
		"name-port": "public.test:4001",
		"dns4":      "/dns4/public.test/tcp/4001/p2p/ID",
	} {
		t.Run(name, func(t *testing.T) {
			l := parallelLab(t)
			hosts := add(l, Public, Cone)
			start(hosts[:1])
			hosts[1].Resolve("public.test", hosts[0].IP)
			hosts[1].Start(via(strings.NewReplacer("IP", hosts[0].IP.String(), "ID", hosts[0].ID).Replace(form))...)
			l.Wait("the link delivers", averaging(time.Now(), hosts...))
		})
	}
}

// TestSlowLink sends frames that take twice as long as network.dead_after.
func TestSlowLink(t *testing.T) {
	t.Parallel()
	for name, listen := range map[string]string{"tcp": "/ip4/0.0.0.0/tcp/4001", "quic": "/ip4/0.0.0.0/udp/4001/quic-v1"} {
		t.Run(name, func(t *testing.T) {
			l := parallelLab(t)
			l.Patience = time.Minute // the joining peer first fetches the model
			hosts := add(l, Public, Public)
			for _, h := range hosts {
				h.Throttle(8000)
			}
			start(hosts, mediumModel, "train.recipe=swift", "train.local_steps=1", "network.listen=["+listen+"]")
			took := l.Wait("the link delivers", averaging(time.Now(), hosts...))
			if least := mediumBytes / 8000 * time.Second; took < least {
				t.Errorf("an estimate arrived in less than %v: it is too small, or the link is too fast", least)
			}
			checkNoLinkFailed(t, time.Time{}, hosts...)
		})
	}
}
