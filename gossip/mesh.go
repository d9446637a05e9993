package gossip

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transfer"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Mesh is a running host with its links. It is safe for concurrent use.
type Mesh struct {
	config    Config
	host      *transport.Host
	admission *admission.Controller
	members   *membership.Service
	transfer  *transfer.Service

	queue   *queue
	events  chan Event
	leaving chan struct{} // closed by Close, to make the links send a goodbye

	// Shared by all links.
	pace                     pace
	rate                     atomic.Int64 // set by Dawdle
	staleSent, staleReceived atomic.Int64

	mu    sync.Mutex
	links map[peer.ID]*link
}

// ErrInUse is wrapped in the error of Open if another process listens on one of the addresses.
var ErrInUse = transport.ErrInUse

// Open starts a host, listens, and begins to contact peers. It fails only for what this machine
// can know at once: a bad Config, or an address that cannot be listened on.
func Open(c Config) (*Mesh, error) {
	c = c.withDefaults()
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("open mesh: %w", err)
	}
	m := &Mesh{
		config: c, queue: newQueue(), events: make(chan Event), leaving: make(chan struct{}),
		links: map[peer.ID]*link{},
	}
	gater := admission.NewGater(c.Key.id, c.Members, transport.Timing(c.Timing), m.onDuplicate)
	var err error
	if m.host, err = transport.NewHost(c.transport(gater)); err != nil {
		return nil, err
	}
	if err := m.start(gater); err != nil {
		return nil, errors.Join(err, m.Kill())
	}
	return m, nil
}

// start builds the layers above the transport and starts serving their protocols.
func (m *Mesh) start(gater *admission.Gater) error {
	c := m.config
	signer, err := identity.NewSigner(m.host, c.Hello.Name)
	if err != nil {
		return err
	}
	m.admission, err = admission.New(m.host, gater, admission.Config{
		Hello: c.Hello, Key: (*admission.RunKey)(c.Access.Key.secret), Allow: c.Access.Allow,
		Signer: signer, Leaving: m.leaving,
		OnAdmit: func(id peer.ID) { m.members.MarkVerified(id) }, OnReject: m.onReject, OnBan: m.onBan,
	})
	if err != nil {
		return err
	}
	m.members = membership.New(m.host, m.admission, membership.Config{
		Signer: signer, Members: c.Members, Fixed: c.Fixed, Contacts: c.contacts(), MDNS: c.mdnsService(),
		Linked: m.linked, OnChange: m.membersChanged, OnAlive: m.onAlive, OnSummary: m.onSummary,
	})
	m.transfer = transfer.Start(m.host, m.admission, transfer.Config{
		Snapshots: m.askSnapshots, OnServed: func(s transfer.Served) { m.queue.put(Served(s)) },
	})
	m.admission.Serve(framesProtocol, m.admitNeighbour, m.onFrames)
	m.host.OnConnectionChange(m.wakeLink)
	m.host.Go(m.pump)
	m.host.Go(func() { m.admission.ProbeSelf(c.own()) })
	return m.members.Start()
}

// pump moves events to their reader.
func (m *Mesh) pump() {
	defer close(m.events)
	for {
		event, ok := m.queue.next()
		if !ok {
			return
		}
		if _, changed := event.(moved); changed {
			list := MembersChanged{Members: m.Members()}
			list.Left, list.Unmet = m.members.Excluded()
			event = list
		}
		select {
		case m.events <- event:
		case <-m.host.Context().Done():
			return
		}
	}
}

// ID returns the name of this peer.
func (m *Mesh) ID() consensus.Peer { return m.config.Key.Peer() }

// Addrs returns the addresses at which others can dial this peer, ending in /p2p/<id>.
func (m *Mesh) Addrs() []string {
	var addrs []string
	for _, addr := range m.host.Addrs() {
		addrs = append(addrs, addr.String()+"/p2p/"+string(m.ID()))
	}
	return addrs
}

// Events returns the channel of events, which Close closes.
func (m *Mesh) Events() <-chan Event { return m.events }

// SetNeighbours says with whom to keep links, and the fingerprint of the member list behind that
// choice. Links to others go down. A name that is no peer id, or this peer's, is an error.
func (m *Mesh) SetNeighbours(epoch uint64, peers []consensus.Peer) error {
	wanted := map[peer.ID]bool{}
	for _, p := range peers {
		id, err := peer.Decode(string(p))
		if err != nil {
			return fmt.Errorf("neighbour %q is not a peer id: %w", p, err)
		}
		if id == m.host.ID() {
			return fmt.Errorf("neighbour %s is this peer itself", p)
		}
		wanted[id] = true
	}
	for _, old := range m.rewire(epoch, wanted) {
		m.host.ConnManager().Unprotect(old.id, "neighbour")
		old.close(DownRewired)
	}
	return nil
}

// rewire starts the links that are missing and returns those that are not wanted any more.
func (m *Mesh) rewire(epoch uint64, wanted map[peer.ID]bool) (unwanted []*link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.admission.Epoch.Store(epoch)
	for id, l := range m.links {
		if !wanted[id] {
			delete(m.links, id)
			unwanted = append(unwanted, l)
		}
	}
	for id := range wanted {
		if m.links[id] == nil {
			l := m.newLink(id)
			if m.host.Go(l.run) {
				m.links[id] = l
				m.host.ConnManager().Protect(id, "neighbour")
			}
		}
	}
	return unwanted
}

func (m *Mesh) link(id peer.ID) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.links[id]
}

// Send queues a message for a neighbour. An estimate with replace may be dropped for a newer one.
func (m *Mesh) Send(to consensus.Peer, message consensus.Message, replace bool) {
	id, err := peer.Decode(string(to))
	if err == nil {
		if l := m.link(id); l != nil {
			l.send(message, replace)
			return
		}
	}
	m.undelivered(to, newLetter(message, replace), LinkDown)
}

// Announce publishes this peer's progress to all members, as often as the size of the mesh allows.
// It fills in Run and Name.
func (m *Mesh) Announce(summary wire.Summary) {
	summary.Run, summary.Name = m.host.Format.Run, m.config.Hello.Name
	m.members.Publish(summary)
}

// Members returns the live members sorted by peer, including this one.
func (m *Mesh) Members() []Member {
	var members []Member
	for _, r := range m.members.Members() {
		members = append(members, Member{Peer: r.Peer, Name: r.Name, Addrs: r.Addrs})
	}
	return members
}

// Dawdle lets so many bytes a second out on every stream to a neighbour, heartbeats among them, so that this peer
// keeps its neighbours reading (a slow loris, for testnets). 0 ends it.
func (m *Mesh) Dawdle(rate int) { m.rate.Store(int64(rate)) }

// Expel ends the link with a neighbour and keeps it out as one that sent too many bad packets: what it sends is in
// order and must not be used, which only the owner of the mesh can tell.
func (m *Mesh) Expel(neighbour consensus.Peer, detail string) {
	if id, err := peer.Decode(string(neighbour)); err == nil {
		m.admission.Ban(id, detail)
	}
}
