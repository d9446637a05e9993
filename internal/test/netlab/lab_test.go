//go:build linux && netns

package netlab

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"
)

func listenUDP(h *Host) (conn *net.UDPConn) {
	h.do(func() (err error) {
		conn, err = net.ListenUDP("udp4", &net.UDPAddr{Port: 4001})
		return err
	})
	h.t.Cleanup(func() { conn.Close() })
	return conn
}

// deliver sends a packet and returns its source address as the receiver sees it, or false if it is lost.
func deliver(from, to *net.UDPConn, addr netip.AddrPort) (netip.AddrPort, bool) {
	from.WriteToUDPAddrPort([]byte{1}, addr)
	to.SetReadDeadline(time.Now().Add(2 * time.Second))
	_, source, err := to.ReadFromUDPAddrPort(make([]byte, 1))
	return source, err == nil
}

// TestLabPunch checks the routers without agents: two hosts learn their addresses from a third and send to each other.
func TestLabPunch(t *testing.T) {
	t.Parallel()
	for kind, want := range map[Kind]bool{Cone: true, Firewalled: true, Symmetric: false} {
		t.Run(string(kind), func(t *testing.T) {
			hosts := add(parallelLab(t), Public, Cone, kind)
			server, a, b := listenUDP(hosts[0]), listenUDP(hosts[1]), listenUDP(hosts[2])
			addrA, okA := deliver(a, server, netip.AddrPortFrom(hosts[0].IP, 4001))
			addrB, okB := deliver(b, server, netip.AddrPortFrom(hosts[0].IP, 4001))
			if !okA || !okB || addrA.Addr() != hosts[1].Router().IP {
				t.Fatalf("the public host sees the addresses %v and %v", addrA, addrB)
			}
			if _, ok := deliver(a, b, addrB); ok {
				t.Fatal("an unsolicited packet arrived")
			}
			if _, got := deliver(b, a, addrA); got != want {
				t.Fatalf("the punch succeeded: %t, want %t", got, want)
			}
			if _, ok := deliver(server, a, addrA); !ok {
				t.Fatal("the router dropped a reply")
			}
			hosts[1].Router().Forget()
			if _, ok := deliver(server, a, addrA); ok {
				t.Fatal("the router kept its mapping")
			}
		})
	}
}

func TestLabLeavesNothing(t *testing.T) {
	t.Parallel()
	before, _ := os.ReadFile("/etc/hosts")
	var paths []string
	t.Run("lab", func(t *testing.T) {
		l := New(t, binary)
		h := l.Host("a", Cone)
		h.Resolve("a.test", h.IP)
		start([]*Host{h})
		if during, _ := os.ReadFile("/etc/hosts"); !bytes.Equal(before, during) {
			t.Errorf("the machine's /etc/hosts has changed to %q", during)
		}
		for _, id := range []int{h.agent.Pid(), h.thread, h.router.thread, l.internet.thread} {
			paths = append(paths, fmt.Sprint("/proc/", id))
		}
	})
	New(t, binary).Wait("the agent and the namespaces' threads have ended", func() error {
		for _, path := range paths {
			if _, err := os.Stat(path); err == nil {
				return fmt.Errorf("%s exists", path)
			}
		}
		return nil
	})
}
