package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Contact is the state of one configured or discovered address.
type Contact struct {
	Addr   string // multiaddr ending in /p2p/<id>
	Peer   consensus.Peer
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
		id := status.ID.String()
		for _, addr := range status.Addrs {
			c := Contact{Addr: addr.String() + "/p2p/" + id, Peer: consensus.Peer(id), State: ContactTrying}
			if status.Tried {
				c.State, c.Detail = classify(status.Err, addr)
			}
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b Contact) int { return cmp.Compare(a.Addr, b.Addr) })
	return all
}

// classify maps the error of a connection attempt to the state of one of the peer's addresses.
func classify(err error, addr ma.Multiaddr) (ContactState, string) {
	var refuse *transport.Refusal
	var bad *wire.Error
	var dial *swarm.DialError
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
	if errors.As(err, &dial) {
		for _, one := range dial.DialErrors {
			if one.Address.Equal(addr) {
				err = one.Cause
			}
		}
	}
	switch {
	case errors.As(err, &wrong):
		return ContactWrongPeer, fmt.Sprintf("%s answers there", wrong.Actual)
	case errors.Is(err, syscall.ECONNREFUSED):
		return ContactRefused, ""
	case transport.IsTimeout(err):
		return ContactTimeout, ""
	}
	return ContactFailed, strings.ReplaceAll(err.Error(), "\n", " ")
}

// contacts groups the addresses in c.Peers by peer. Those with this peer's ID are returned separately.
func (c Config) contacts() (others []peer.AddrInfo, own []ma.Multiaddr) {
	for _, addr := range c.Peers {
		info, err := peer.AddrInfoFromString(addr)
		if err != nil { // Validate reports it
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
	return others, own
}

// mdnsService returns the name under which peers of the run find each other, or "" if mDNS is off.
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
