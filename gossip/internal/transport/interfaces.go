package transport

import (
	"cmp"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// scope says which machines can use an address of this one. A lower scope reaches more.
type scope int

const (
	scopeNetwork  scope = iota // Ethernet or Wi-Fi
	scopeTunnel                // a VPN
	scopeBridge                // containers and virtual machines on this machine
	scopeLoopback              // this machine
)

var (
	tunnelName = regexp.MustCompile(`^(?i:u?tun|tap|wg|ppp|zt|tailscale|nebula|ipsec)`)
	bridgeName = regexp.MustCompile(`^(?i:docker|br-[0-9a-f]{12}|veth|virbr|cni|flannel|cali|cilium_|kube-|podman|` +
		`lx[cd]br|incusbr|vmnet|vmware|vboxnet|bridge1\d\d)`)
)

// localIP is an address of a network interface.
type localIP struct {
	addr    netip.Addr
	scope   scope
	primary bool // the default route uses it
}

func newLocalIP(addr netip.Addr, device net.Interface, primary bool) localIP {
	ip := localIP{addr: addr, primary: primary}
	switch {
	case addr.IsLoopback():
		ip.scope = scopeLoopback
	case tunnelName.MatchString(device.Name) || device.Flags&net.FlagPointToPoint != 0:
		ip.scope = scopeTunnel
	case bridgeName.MatchString(device.Name) && !primary:
		ip.scope = scopeBridge
	}
	return ip
}

// compare puts first the address that is most likely to work from another machine.
func (ip localIP) compare(other localIP) int {
	first := func(a, b bool) int { return cmp.Compare(order(b), order(a)) }
	return cmp.Or(
		cmp.Compare(ip.scope, other.scope), first(ip.addr.Is4(), other.addr.Is4()),
		first(manet.IsPublicAddr(ip.multiaddr()), manet.IsPublicAddr(other.multiaddr())),
		first(ip.primary, other.primary), ip.addr.Compare(other.addr),
	)
}

func order(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (ip localIP) multiaddr() ma.Multiaddr {
	addr, _ := manet.FromIP(ip.addr.AsSlice()) // fails only for an invalid length
	return addr
}

// interfaceCache is shared by the hosts of a process. libp2p's own cache is a minute old.
var interfaceCache struct {
	sync.Mutex
	ips  []localIP
	read time.Time
}

// localIPs returns the addresses of the interfaces that are up, best first. The caller must not modify them.
func localIPs() []localIP {
	const maxAge = 900 * time.Millisecond // one reading per heartbeat
	c := &interfaceCache
	c.Lock()
	defer c.Unlock()
	if age := time.Since(c.read); age < 0 || age > maxAge {
		c.ips, c.read = readInterfaces(), time.Now()
	}
	return c.ips
}

func readInterfaces() []localIP {
	devices, err := net.Interfaces()
	if err != nil { // a sandbox hides them
		return []localIP{{addr: netip.AddrFrom4([4]byte{127, 0, 0, 1}), scope: scopeLoopback}}
	}
	primary := []netip.Addr{sourceFor("192.0.2.1:9"), sourceFor("[2001:db8::1]:9")}
	var ips []localIP
	for _, device := range devices {
		if device.Flags&net.FlagUp == 0 {
			continue
		}
		addrs, _ := device.Addrs() // the interface may have gone meanwhile
		for _, addr := range addrs {
			prefix, err := netip.ParsePrefix(addr.String())
			if ip := prefix.Addr(); err == nil && (ip.Is4() || !ip.IsLinkLocalUnicast()) {
				ips = append(ips, newLocalIP(ip, device, slices.Contains(primary, ip)))
			}
		}
	}
	slices.SortFunc(ips, localIP.compare)
	return ips
}

// sourceFor asks the routing table which address would send to a destination. It sends nothing.
func sourceFor(destination string) netip.Addr {
	socket, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(destination)))
	if err != nil {
		return netip.Addr{}
	}
	defer socket.Close()
	source, _ := socket.LocalAddr().(*net.UDPAddr)
	return source.AddrPort().Addr().Unmap()
}

// ipOf returns the IP address with which addr begins, or the zero value.
func ipOf(addr ma.Multiaddr) netip.Addr {
	ip, _ := manet.ToIP(addr)
	parsed, _ := netip.AddrFromSlice(ip)
	return parsed.Unmap()
}

// OnThisMachine reports whether addr begins with an IP address of this machine.
func OnThisMachine(addr ma.Multiaddr) bool {
	at := ipOf(addr)
	return at.IsLoopback() || slices.ContainsFunc(localIPs(), func(ip localIP) bool { return ip.addr == at })
}
