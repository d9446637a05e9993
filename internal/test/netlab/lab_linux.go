package netlab

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Public addresses come from reserved ranges (RFC 6890 and RFC 5180) that libp2p considers public. It considers the
// documentation ranges unroutable, and would not punch holes to them.
var (
	firstIPv4 = netip.MustParseAddr("192.0.0.65")
	firstIPv6 = netip.MustParseAddr("2001:2::1")
)

// firewall drops what arrives at eth0 unless it belongs to a connection from inside. It must not reject or accept
// such a packet: that leaves a conntrack entry, which takes the port that a hole punch needs.
const firewall = `table inet firewall {
	chain input { type filter hook input priority 0; iifname "eth0" ct state { new, invalid } drop; }
	chain forward { type filter hook forward priority 0; iifname "eth0" ct state { new, invalid } drop; }
}
`

// A Lab is a closed internet: one router that connects public addresses and silently drops packets for all others.
// Its methods, and those of its hosts, end the test on an error and must be called from the test's goroutine.
type Lab struct {
	// Patience is how long Wait waits.
	Patience time.Duration

	t          testing.TB
	binary     string
	internet   *namespace
	ipv4, ipv6 netip.Addr // the last public addresses given out
	hosts      []*Host
}

// New returns an empty lab whose agents run the given binary. The lab is removed at the end of the test.
func New(t testing.TB, binary string) *Lab {
	t.Helper()
	for _, program := range []string{"ip", "tc", "nft", "conntrack"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v: install iproute2, nftables and conntrack, and run as root", err)
		}
	}
	l := &Lab{Patience: 30 * time.Second, t: t, binary: binary, ipv4: firstIPv4, ipv6: firstIPv6}
	l.internet = newNamespace(t, "internet")
	l.internet.sysctl("ipv4/ip_forward", "1")
	l.internet.sysctl("ipv6/conf/all/forwarding", "1")
	l.internet.ip(fmt.Sprintf("addr add %s dev lo", firstIPv4), "route add blackhole default", "route add blackhole ::/0")
	return l
}

// Wait polls a condition until it returns nil, and logs and returns the time that this took. The test fails with the
// condition's last error after l.Patience, and at once if an agent exits by itself.
func (l *Lab) Wait(what string, condition func() error) time.Duration {
	l.t.Helper()
	for start := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		err := condition()
		took := time.Since(start)
		for _, h := range l.hosts {
			if h.crashed() {
				l.t.Fatalf("%s: the agent on %s has exited: %v", what, h.Name, h.agent.Wait())
			}
		}
		if err == nil {
			l.t.Logf("%5.1f s  %s", took.Seconds(), what)
			return took
		}
		if took > l.Patience {
			l.t.Fatalf("%s: not within %v: %v", what, l.Patience, err)
		}
	}
}

// A device is a host or a home router. Its interface eth0 leads to the internet or to a home router.
type device struct {
	// IP is the address of eth0.
	IP netip.Addr

	*namespace
	lab    *Lab
	router *Router // nil for a device on the internet
	ipv6   bool    // eth0 has an IPv6 address and no IPv4 address
}

func (l *Lab) newDevice(name string, router *Router) device {
	d := device{namespace: newNamespace(l.t, name), lab: l, router: router}
	cable := fmt.Sprintf("link add %s type veth peer name eth0 netns %d", d.port(), d.thread)
	if router == nil {
		l.internet.ip(cable, "link set up dev "+d.port(), "addr add fe80::1/64 dev "+d.port())
	} else {
		router.ip(cable, "link set up master lan dev "+d.port())
	}
	return d
}

// port is the name of the interface at the other end of eth0.
func (d *device) port() string { return fmt.Sprint("port", d.thread) }

// Connect brings eth0 up with an address that no device has had. Packets for an earlier address are lost.
func (d *device) Connect() {
	d.t.Helper()
	l, old := d.lab, d.IP
	var prefix int
	var route string
	switch {
	case d.router != nil && d.ipv6:
		d.router.ipv6 = d.router.ipv6.Next()
		d.IP, prefix = d.router.ipv6, 64
	case d.router != nil:
		d.router.ipv4 = d.router.ipv4.Next()
		d.IP, prefix, route = d.router.ipv4, 24, "route replace default via "+homeIPv4.String()
	case d.ipv6:
		l.ipv6 = l.ipv6.Next()
		d.IP, prefix, route = l.ipv6, 128, "route replace ::/0 via fe80::1 dev eth0"
	default:
		l.ipv4 = l.ipv4.Next()
		d.IP, prefix, route = l.ipv4, 32, fmt.Sprintf("route replace default via %s dev eth0 onlink", firstIPv4)
	}
	if d.router == nil {
		if old.IsValid() {
			l.internet.ip("route del " + old.String())
		}
		l.internet.ip(fmt.Sprintf("route add %s dev %s", d.IP, d.port()))
	}
	addr := fmt.Sprintf("addr add %s/%d dev eth0", d.IP, prefix)
	d.ip("addr flush dev eth0 scope global", "link set eth0 up", addr, route)
}

// Throttle limits the rate at which the device sends. The queue is long enough to lose nothing: at a few packets a
// second, losses stall TCP for random periods that can exceed an agent's timeouts.
func (d *device) Throttle(bytesPerSecond int) {
	d.t.Helper()
	d.run(fmt.Sprintf("qdisc add dev eth0 root tbf rate %dbps burst 3000 limit 1m\n", bytesPerSecond), "tc", "-batch", "-")
}

// A Kind says how a host is connected to the internet.
type Kind string

// The kinds of connection. Both kinds of router admit only packets from an address and port that a host has sent to.
const (
	Public     Kind = "public"     // a public IPv4 address
	Firewalled Kind = "firewalled" // a public IPv4 address that drops inbound connections
	Cone       Kind = "cone"       // a router that maps a host's port to the same public port for every destination
	Symmetric  Kind = "symmetric"  // a router that picks a random public port for each destination
)

// Every home network uses the same addresses, as real ones often do. These are the router's.
var (
	homeIPv4 = netip.MustParseAddr("192.168.1.1")
	homeIPv6 = netip.MustParseAddr("fd00::1")
)

// A Router is a home router. It translates IPv4 addresses and does not forward IPv6.
type Router struct {
	device
	kind       Kind
	ipv4, ipv6 netip.Addr // the last private addresses given out
}

// Router adds a router of kind Cone or Symmetric.
func (l *Lab) Router(kind Kind) *Router {
	l.t.Helper()
	r := &Router{device: l.newDevice(string(kind)+" router", nil), kind: kind, ipv4: homeIPv4, ipv6: homeIPv6}
	r.Connect()
	r.ip("link add lan up type bridge mcast_snooping 0", fmt.Sprintf("addr add %s/24 dev lan", homeIPv4))
	nat := "masquerade"
	if kind == Symmetric {
		nat += " fully-random"
	}
	r.run(firewall+`table ip nat {
		chain out { type nat hook postrouting priority 100; oifname "eth0" `+nat+`; }
	}`+"\n", "nft", "-f", "-")
	r.sysctl("ipv4/ip_forward", "1")
	r.sysctl("netfilter/nf_conntrack_tcp_loose", "0") // a forgotten TCP connection stays forgotten
	return r
}

// Forget deletes the router's mappings, as a restart does.
func (r *Router) Forget() {
	r.t.Helper()
	r.run("", "conntrack", "--flush")
}

// Host adds a connected host. A host of kind Cone or Symmetric gets a router of its own.
func (l *Lab) Host(name string, kind Kind) *Host {
	l.t.Helper()
	var h *Host
	if kind == Cone || kind == Symmetric {
		h = l.Router(kind).Host(name)
	} else {
		h = l.newHost(name, kind, nil)
	}
	if kind == Firewalled {
		h.run(firewall, "nft", "-f", "-")
	}
	h.Connect()
	return h
}

// Host adds a host to the router's network. It has no address until it calls Connect.
func (r *Router) Host(name string) *Host {
	r.t.Helper()
	return r.lab.newHost(name, r.kind, r)
}

// Router returns the host's router, or nil.
func (h *Host) Router() *Router { return h.router }

// OnlyIPv6 connects the host with an IPv6 address in place of an IPv4 address.
func (h *Host) OnlyIPv6() {
	h.t.Helper()
	h.ipv6 = true
	h.Connect()
}

// AddInterface adds an interface that is up and leads nowhere. The prefix is like 172.17.0.1/16.
func (h *Host) AddInterface(name, prefix string) {
	h.t.Helper()
	// Not every kernel has the type dummy.
	end := "end-" + name
	h.ip("link add "+name+" up type veth peer name "+end, "link set up dev "+end, "addr add "+prefix+" dev "+name)
}

// Resolve makes name the only name that the host can resolve. The first call must precede Start.
func (h *Host) Resolve(name string, ip netip.Addr) {
	h.t.Helper()
	file := filepath.Join(h.Dir, "hosts")
	h.do(func() error {
		if err := os.WriteFile(file, fmt.Appendf(nil, "%s %s\n", ip, name), 0o644); err != nil || h.resolves {
			return err
		}
		h.resolves = true
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return fmt.Errorf("create a mount namespace: %w", err)
		}
		// Without this, the next mount would propagate to the machine's own mount namespace.
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return fmt.Errorf("make mounts private: %w", err)
		}
		return os.NewSyscallError("mount /etc/hosts", unix.Mount(file, "/etc/hosts", "", unix.MS_BIND, ""))
	})
}
