package transport

import (
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// maxDirectAddrs leaves room in a member record for relay addresses.
const maxDirectAddrs = 10

// addresses computes the addresses of a host from its listeners and the current interfaces.
type addresses struct {
	configured []ma.Multiaddr // Config.Announce

	mu        sync.Mutex
	network   network.Network // nil until the host exists
	confirmed []ma.Multiaddr
	relayed   []ma.Multiaddr
}

// Listeners returns the addresses on which the host accepts direct connections. They may be wildcards.
func (a *addresses) Listeners() []ma.Multiaddr {
	a.mu.Lock()
	n := a.network
	a.mu.Unlock()
	if n == nil {
		return nil
	}
	listeners := slices.DeleteFunc(n.ListenAddresses(), IsRelayed)
	slices.SortFunc(listeners, func(a, b ma.Multiaddr) int { // TCP first
		if c := int(dialDelay(a) - dialDelay(b)); c != 0 {
			return c
		}
		return a.Compare(b)
	})
	return listeners
}

// InterfaceAddrs returns the listeners with their wildcards expanded, best first. private holds those of them that
// only this machine and its containers can use.
func (a *addresses) InterfaceAddrs() (usable, private []ma.Multiaddr) {
	return OnInterfaces(a.Listeners())
}

// OnInterfaces is InterfaceAddrs for any listeners. It modifies the slice.
func OnInterfaces(listeners []ma.Multiaddr) (usable, private []ma.Multiaddr) {
	if slices.ContainsFunc(listeners, manet.IsIPUnspecified) {
		usable, private = expand(listeners, localIPs())
	}
	return append(slices.DeleteFunc(listeners, manet.IsIPUnspecified), usable...), private
}

func expand(listeners []ma.Multiaddr, ips []localIP) (usable, private []ma.Multiaddr) {
	for _, ip := range ips {
		for _, listener := range listeners {
			if !manet.IsIPUnspecified(listener) || ipOf(listener).Is4() != ip.addr.Is4() {
				continue
			}
			if addr := ip.multiaddr().Encapsulate(listener[1:]); ip.scope < scopeBridge {
				usable = append(usable, addr)
			} else {
				private = append(private, addr)
			}
		}
	}
	return usable, private
}

// DirectAddrs returns the addresses that the host announces for direct connections, best first. Loopback and
// container addresses are among them only if the configuration names them or the machine has no others.
func (a *addresses) DirectAddrs() []ma.Multiaddr {
	if len(a.configured) > 0 {
		return slices.Clone(a.configured)
	}
	usable, private := a.InterfaceAddrs()
	if len(usable) == 0 {
		usable = private
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	addrs := slices.Clone(a.confirmed)
	for _, addr := range usable {
		if !ma.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs[:min(len(addrs), maxDirectAddrs)]
}

// Configured returns Config.Announce.
func (a *addresses) Configured() []ma.Multiaddr { return slices.Clone(a.configured) }

// RelayAddrs returns the addresses through which members relay connections to the host.
func (a *addresses) RelayAddrs() []ma.Multiaddr {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.relayed)
}

// SetConfirmed sets the public addresses at which a member has reached the host.
func (a *addresses) SetConfirmed(addrs []ma.Multiaddr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.confirmed = addrs
}

// SetRelayAddrs sets the result of RelayAddrs.
func (a *addresses) SetRelayAddrs(addrs []ma.Multiaddr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.relayed = addrs
}

// IsRelayed reports whether addr leads through a relay.
func IsRelayed(addr ma.Multiaddr) bool { return hasProtocol(addr, ma.P_CIRCUIT) }

// IsQUIC reports whether addr is a direct QUIC address.
func IsQUIC(addr ma.Multiaddr) bool { return hasProtocol(addr, ma.P_QUIC_V1) && !IsRelayed(addr) }

// IsPublic reports whether addr is a direct address on the internet.
func IsPublic(addr ma.Multiaddr) bool { return manet.IsPublicAddr(addr) && !IsRelayed(addr) }

// Strings formats addresses.
func Strings(addrs []ma.Multiaddr) []string {
	var texts []string
	for _, addr := range addrs {
		texts = append(texts, addr.String())
	}
	return texts
}

func hasProtocol(addr ma.Multiaddr, protocol int) bool {
	_, err := addr.ValueForProtocol(protocol)
	return err == nil
}
