package gossip

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// Addrs returns the addresses at which others can dial this peer, ending in /p2p/<id>. The first is the most likely to
// work from another machine. Loopback addresses come last.
func (m *Mesh) Addrs() []string {
	addrs := m.host.DirectAddrs()
	if _, private := m.host.InterfaceAddrs(); len(m.config.Announce) == 0 {
		addrs = append(addrs, ma.FilterAddrs(private, manet.IsIPLoopback, func(a ma.Multiaddr) bool {
			return !ma.Contains(addrs, a)
		})...)
	}
	local := ma.FilterAddrs(addrs, manet.IsIPLoopback)
	return withID(m.host.ID(), append(slices.DeleteFunc(addrs, manet.IsIPLoopback), local...))
}

// ExpectedAddrs returns the addresses at which a mesh with this Config.Listen can be dialled once it is open, best
// first and without an ID. It leaves out addresses that are invalid or have port 0.
func ExpectedAddrs(listen []string) []string {
	var listeners []ma.Multiaddr
	for _, text := range listen {
		addr, err := ma.NewMultiaddr(text)
		if err == nil && manet.IsThinWaist(addr) && len(addr) > 1 && addr[1].Value() != "0" {
			listeners = append(listeners, addr)
		}
	}
	usable, private := transport.OnInterfaces(listeners)
	if len(usable) == 0 {
		usable = private
	}
	var texts []string
	for _, addr := range usable {
		texts = append(texts, addr.String())
	}
	return texts
}

// maxEntries bounds the result of EntryAddrs.
const maxEntries = 8

// EntryAddrs returns addresses through which a peer can join the run, best first: the public ones of this peer and
// of other members, and then private ones. Each ends in /p2p/<id>.
func (m *Mesh) EntryAddrs() []string {
	own := m.host.DirectAddrs()
	blocked := m.reach != nil && m.reach.Verdict().Result == network.ReachabilityPrivate
	var public, private []string
	for _, addr := range own[:min(len(own), maxEntries/2)] {
		if text := withID(m.host.ID(), []ma.Multiaddr{addr}); transport.IsPublic(addr) && !blocked {
			public = append(public, text...)
		} else {
			private = append(private, text...)
		}
	}
	for _, member := range m.members.Reachable() {
		if text := withID(member.ID, member.Addrs); transport.IsPublic(member.Addrs[0]) {
			public = append(public, text...)
		} else {
			private = append(private, text...)
		}
	}
	all := append(public[:min(len(public), maxEntries-1)], private...)
	return all[:min(len(all), maxEntries)]
}

func withID(id peer.ID, addrs []ma.Multiaddr) []string {
	var texts []string
	for _, addr := range addrs {
		texts = append(texts, addr.String()+"/p2p/"+id.String())
	}
	return texts
}
