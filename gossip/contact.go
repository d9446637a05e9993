package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Contact is the state of one configured or discovered address.
type Contact struct {
	Addr   string         // a multiaddr ending in /p2p/<id>, or an address without an ID as configured
	Peer   consensus.Peer // empty until a peer answers at an address without an ID
	State  ContactState
	Detail string // human-readable; may be empty
}

// ContactState is the result of the last attempt to reach an address. It is one of the constants below.
type ContactState string

// States of a contact.
const (
	ContactTrying    ContactState = "trying"
	ContactOK        ContactState = "ok"
	ContactRefused   ContactState = "refused"       // nothing listens there
	ContactTimeout   ContactState = "timed out"     // no answer
	ContactWrongPeer ContactState = "wrong peer id" // another peer listens there
	ContactRejected  ContactState = "rejected"      // the handshake failed; see Detail
	ContactFailed    ContactState = "failed"        // anything else; see Detail
)

// Contacts returns the state of every configured and discovered address, sorted by address.
func (m *Mesh) Contacts() []Contact {
	var all []Contact
	for _, status := range m.members.Contacts() {
		all = append(all, describeContact(status)...)
	}
	slices.SortFunc(all, func(a, b Contact) int { return cmp.Compare(a.Addr, b.Addr) })
	return all
}

// describeContact returns one Contact for each address of a peer, or one for an IP address of a seed.
func describeContact(status membership.ContactStatus) []Contact {
	id := status.ID.String()
	describe := func(text string, addr ma.Multiaddr) Contact {
		c := Contact{Addr: text, Peer: consensus.Peer(id), State: ContactTrying}
		if status.Tried {
			c.State, c.Detail = classify(status.Err, addr)
		}
		return c
	}
	if status.Seed != "" {
		if len(status.Addrs) > 0 && !strings.Contains(status.Seed, transport.Location(status.Addrs[0])) {
			status.Seed += " (" + transport.Location(status.Addrs[0]) + ")"
		}
		return []Contact{describe(status.Seed, nil)}
	}
	var all []Contact
	for _, addr := range status.Addrs {
		all = append(all, describe(addr.String()+"/p2p/"+id, addr))
	}
	return all
}

// clockDetail explains the one TLS error that depends on clocks.
const clockDetail = "its clock is over an hour ahead of this machine's"

// classify maps the error of a connection attempt to the state of one of the peer's addresses.
func classify(err error, addr ma.Multiaddr) (ContactState, string) {
	var refuse *transport.Refusal
	var bad *wire.Error
	var name *net.DNSError
	var wrong sec.ErrPeerIDMismatch
	switch {
	case err == nil:
		return ContactOK, ""
	case errors.As(err, &refuse) && refuse.Code.Temporary():
		return ContactFailed, refuse.Error()
	case errors.As(err, &refuse):
		return ContactRejected, refuse.Error()
	case errors.As(err, &bad):
		return ContactRejected, bad.Error()
	}
	for _, one := range transport.Causes(err) {
		if one.Address.Equal(addr) {
			err = one.Cause
		}
	}
	switch {
	case errors.As(err, &wrong):
		return ContactWrongPeer, fmt.Sprintf("%s answers there", wrong.Actual)
	case errors.As(err, &name):
		return ContactFailed, fmt.Sprintf("the name %s does not resolve: %s", name.Name, name.Err)
	case errors.Is(err, syscall.ECONNREFUSED), strings.Contains(err.Error(), "actively refused"): // the latter on Windows
		return ContactRefused, ""
	case strings.Contains(err.Error(), "certificate has expired or is not yet valid"):
		return ContactFailed, clockDetail
	case errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EHOSTUNREACH):
		return ContactFailed, "no route"
	case errors.Is(err, swarm.ErrNoAddresses), errors.Is(err, swarm.ErrNoGoodAddresses):
		return ContactFailed, "no address to dial"
	case transport.IsTimeout(err):
		return ContactTimeout, ""
	}
	return ContactFailed, strings.ReplaceAll(err.Error(), "\n", " ")
}

// parseContact parses an entry of Config.Peers, which is either a peer with its address or a seed.
func parseContact(text string) (*peer.AddrInfo, membership.Seed, error) {
	if strings.Contains(text, "/p2p/") || strings.Contains(text, "/ipfs/") {
		info, err := peer.AddrInfoFromString(text)
		return info, membership.Seed{}, err
	}
	seed, err := membership.ParseSeed(text)
	return nil, seed, err
}

// contacts groups the addresses in c.Peers by peer. Those without an ID or with this peer's are returned separately.
func (c Config) contacts() (others []peer.AddrInfo, seeds []membership.Seed, own []ma.Multiaddr) {
	for _, addr := range c.Peers {
		info, seed, err := parseContact(addr)
		if err != nil { // Validate reports it
			continue
		}
		if info == nil {
			seeds = append(seeds, seed)
			continue
		}
		switch i := slices.IndexFunc(others, func(other peer.AddrInfo) bool { return other.ID == info.ID }); {
		case info.ID == c.Key.id:
			own = append(own, info.Addrs...)
		case i < 0:
			others = append(others, *info)
		default:
			others[i].Addrs = append(others[i].Addrs, info.Addrs...)
		}
	}
	return others, seeds, own
}

// mdnsService returns the name under which peers of the run find each other, or "" if mDNS is off.
//
// The name has 17 characters, two more than RFC 6763 allows. Released agents ask for exactly this name, and a second
// one would double the multicast traffic. Each agent has its own responder, which accepts it.
func (c Config) mdnsService() string {
	if !c.MDNS {
		return ""
	}
	run := wire.RunHash(c.Hello.RunName)
	if c.Access.Key.isSet() {
		run = wire.Hash(c.Access.Key.mac(append([]byte("starling run alias 1"), run[:]...)))
	}
	return fmt.Sprintf("_starling-%s._udp", run.String()[:8])
}
