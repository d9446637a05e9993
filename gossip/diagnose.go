package gossip

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Diagnosis reports how a peer is reachable and which peers it reaches. Its texts hold only printable characters.
type Diagnosis struct {
	V     int           `json:"v"`              // 1
	Self  *Reachability `json:"self,omitempty"` // nil in the result of CheckPeers
	Peers []Finding     `json:"peers"`
}

// Isolated reports whether there are peers to reach and none was reached.
func (d Diagnosis) Isolated() bool {
	return len(d.Peers) > 0 && !slices.ContainsFunc(d.Peers, func(f Finding) bool { return f.State == ContactOK })
}

// Reachability describes how other members can connect to this peer.
type Reachability struct {
	Name  string   `json:"name"`
	Peer  string   `json:"peer"`
	Addrs []string `json:"addrs"`
	// Public is the result of a member's dial to PublicAddr: "open", "blocked" or "untested".
	Public     string   `json:"public"`
	PublicAddr string   `json:"public_addr,omitempty"`
	Mappings   []string `json:"mappings,omitempty"` // the UDP address that each relay sees
	Symmetric  bool     `json:"symmetric"`          // the mappings differ in their ports
	Relays     []string `json:"relays,omitempty"`   // names of the members that relay for this peer
	Circuits   int64    `json:"circuits"`           // connections that this peer relays now
	Forwarded  int64    `json:"forwarded_bytes"`
	Summary    string   `json:"summary"`
	Next       string   `json:"next,omitempty"` // what to try
}

// Diagnose connects to the members and contacts, and reports the results within about five seconds. Calls run one
// at a time. It fails only if ctx ends.
func (m *Mesh) Diagnose(ctx context.Context) (Diagnosis, error) {
	select {
	case m.diagnosing <- struct{}{}:
		defer func() { <-m.diagnosing }()
	case <-ctx.Done():
		return Diagnosis{}, ctx.Err()
	}
	d := Diagnosis{V: 1}
	var self sync.WaitGroup
	self.Go(func() { d.Self = m.reachability() })
	e := examiner{host: m.host, greet: m.greet, path: m.pathOf, internet: m.spansInternet()}
	d.Peers = e.examineAll(ctx, m.targets())
	self.Wait()
	return d, ctx.Err()
}

// greet completes a handshake with a peer, unless one has already admitted it.
func (m *Mesh) greet(ctx context.Context, info peer.AddrInfo) error {
	if m.admission.Admitted(info.ID) {
		return nil
	}
	return m.members.GreetContext(ctx, info)
}

// targets returns the other members and the contacts. A peer that knows no member adds its address book.
func (m *Mesh) targets() []target {
	var all []target
	for _, r := range m.members.Members() {
		if r.ID != m.host.ID() {
			all = append(all, target{AddrInfo: r.AddrInfo(), name: r.Name, source: sourceMember})
		}
	}
	alone := len(all) == 0
	for _, c := range m.members.Contacts() {
		all = addTarget(all, target{AddrInfo: c.AddrInfo, name: c.Seed, source: sourceContact, err: c.Err})
	}
	if alone {
		all = m.config.addRemembered(all)
	}
	for i, t := range all {
		all[i].neighbour = m.link(t.ID) != nil
	}
	return all
}

// addTarget appends t unless its peer is listed.
func addTarget(all []target, t target) []target {
	if t.ID != "" && slices.ContainsFunc(all, func(other target) bool { return other.ID == t.ID }) {
		return all
	}
	return append(all, t)
}

// addRemembered appends the members in the address book.
func (c Config) addRemembered(all []target) []target {
	if c.AddressBook == "" {
		return all
	}
	book, err := membership.ReadBook(c.AddressBook, wire.RunHash(c.Hello.RunName))
	if err != nil {
		return append(all, target{name: c.AddressBook, source: sourceBook, err: err})
	}
	for _, info := range book {
		all = addTarget(all, target{AddrInfo: info, source: sourceBook})
	}
	return all
}

// spansInternet reports whether the run extends beyond private networks.
func (m *Mesh) spansInternet() bool {
	for _, r := range m.members.Members() {
		if slices.ContainsFunc(r.AddrInfo().Addrs, transport.IsPublic) {
			return true
		}
	}
	return slices.ContainsFunc(m.host.Network().Conns(), func(c network.Conn) bool {
		return transport.IsPublic(c.RemoteMultiaddr())
	})
}

// nameOf returns the name of a member, or else its ID.
func (m *Mesh) nameOf(id peer.ID) string {
	for _, r := range m.members.Members() {
		if r.ID == id && r.Name != "" {
			return printable(r.Name)
		}
	}
	return id.String()
}

func (m *Mesh) reachability() *Reachability {
	r := &Reachability{Name: printable(m.config.Hello.Name), Peer: string(m.ID()), Addrs: m.Addrs(), Public: "untested"}
	if m.reach == nil {
		r.Summary = "only at its own addresses; relays and hole punching are off"
		return r
	}
	verdict := m.reach.Verdict()
	if verdict.Addr != nil {
		r.PublicAddr = verdict.Addr.String()
	}
	for _, id := range m.reach.Relays() {
		r.Relays = append(r.Relays, m.nameOf(id))
	}
	mappings := m.reach.Mappings()
	for _, addr := range mappings {
		r.Mappings = append(r.Mappings, printable(addr.String()))
	}
	r.Symmetric = symmetric(mappings)
	r.Circuits, r.Forwarded = m.reach.Forwarded()
	r.summarise(verdict.Result)
	return r
}

// symmetric reports whether two relays see different ports at one IP address.
func symmetric(mappings []ma.Multiaddr) bool {
	return slices.ContainsFunc(mappings, func(a ma.Multiaddr) bool {
		return slices.ContainsFunc(mappings, func(b ma.Multiaddr) bool { return a[0].Equal(&b[0]) && !a.Equal(b) })
	})
}

func (r *Reachability) summarise(result network.Reachability) {
	const forward = "forward the TCP and UDP port of network.listen to this machine, and allow it in the firewall"
	switch result {
	case network.ReachabilityPublic:
		r.Public, r.Summary = "open", "from the internet, at "+r.PublicAddr
		return
	case network.ReachabilityPrivate:
		r.Public = "blocked"
	default:
	}
	switch {
	case r.Symmetric:
		r.Summary = "through relays; the router changes the port for each destination, so hole punching mostly fails"
		r.Next = "for direct links, " + forward
	case len(r.Relays) > 0 && r.Public == "blocked":
		r.Summary = "through relays and by hole punching; a router or firewall blocks " + r.PublicAddr
	case len(r.Relays) > 0:
		r.Summary = "at its own addresses and through relays; no member has tested a public address"
	case r.Public == "blocked":
		r.Summary = "not from the internet: a router or firewall blocks " + r.PublicAddr + ", and no member relays"
		r.Next = nextRelay + ", or " + forward
	default:
		r.Summary = "at its own addresses; no member has tested a public address, and none relays for it"
	}
}
