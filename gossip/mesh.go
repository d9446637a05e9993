package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/reach"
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
	reach     *reach.Service // nil without NAT traversal

	queue   *eventQueue
	events  chan Event
	leaving chan struct{} // closed by Close, to make the links send a goodbye

	diagnosing    chan struct{} // holds a value while Diagnose runs
	bufferUploads chan struct{} // holds a value for each upload of ServeBuffers

	// Shared by all links.
	sendRate                 peakRate
	intakeSlots              chan struct{}
	staleSent, staleReceived atomic.Int64

	mu    sync.Mutex
	links map[peer.ID]*link
}

// ErrInUse is wrapped in the error of Open if another process listens on one of the addresses.
var ErrInUse = transport.ErrInUse

// Open starts a host and begins connecting to c.Peers in the background. It fails only for local reasons, such as
// an invalid Config or an unusable listen address.
func Open(c Config) (*Mesh, error) {
	c = c.withDefaults()
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("open mesh: %w", err)
	}
	m := &Mesh{
		config: c, queue: newEventQueue(), events: make(chan Event), leaving: make(chan struct{}),
		links: map[peer.ID]*link{}, intakeSlots: make(chan struct{}, maxIntake), diagnosing: make(chan struct{}, 1),
		bufferUploads: make(chan struct{}, maxBufferUploads),
	}
	gater := admission.NewGater(c.Key.id, c.Members, transport.Timing(c.Timing), m.onDuplicate)
	host := c.transport(gater)
	host.Pending = transport.PendingLimit{Bytes: admission.PendingBytes(c.Hello), Admitted: gater.Pending.Admitted}
	var err error
	if m.host, err = transport.NewHost(host); err != nil {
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
		Signer: signer, Leaving: m.leaving, Lobby: c.Lobby,
		OnAdmit: m.onAdmit, OnReject: m.onReject, OnBan: m.onBan,
	})
	if err != nil {
		return err
	}
	if c.Sites != nil {
		m.serveSites()
	}
	contacts, seeds, own := c.contacts()
	members := membership.Config{
		Signer: signer, Members: c.Members, Fixed: c.Fixed || c.Lobby, Contacts: contacts, Seeds: seeds,
		Book: c.AddressBook, MDNS: c.mdnsService(),
		Linked: m.linked, OnChange: m.membersChanged, OnAlive: m.onAlive, OnSummary: m.onSummary,
	}
	if c.Lobby {
		members.Visit = m.visit
	}
	m.members = membership.New(m.host, m.admission, members)
	if m.prepareTraversal(); c.Lobby {
		m.host.Go(m.dispatch)
		return m.members.Start()
	}
	m.transfer = transfer.Start(m.host, m.admission, transfer.Config{
		Snapshots: m.askSnapshots, OnServed: func(s transfer.Served) { m.queue.put(Served(s)) },
	})
	m.admission.Serve(framesProtocol, m.filterNeighbour, m.onFrames)
	m.host.OnConnectionChange(m.wakeLink)
	m.host.Go(m.dispatch)
	m.host.Go(func() { m.admission.ProbeSelf(own) })
	if m.reach != nil { // first, so that libp2p's identify lists the relay protocol to every contact
		if err := m.reach.Start(); err != nil {
			return err
		}
	}
	return m.members.Start()
}

// prepareTraversal sets up relaying, hole punching and the detection of dead connections.
func (m *Mesh) prepareTraversal() {
	c := m.config
	reach.ServeAbout(m.host, c.Access.Key.isSet())
	if !c.traverses() {
		return
	}
	m.reach = reach.New(m.host, m.admission, reach.Config{
		Relay: !c.NoRelay, RelayLimit: cmp.Or(c.RelayLimit, c.Upload), MaxMembers: c.Members,
		Members: m.members.Members, Greet: m.members.Greet, OnChange: m.members.Refresh,
	})
	m.host.Greet.Store(new(m.members.Greet))
	m.host.StartMonitor()
	m.admission.Serve(moveProtocol, nil, m.onMove)
}

func (m *Mesh) onAdmit(id peer.ID) {
	m.members.MarkVerified(id)
	if m.reach != nil {
		m.reach.Wake()
	}
}

// ID returns this peer's ID.
func (m *Mesh) ID() consensus.Peer { return m.config.Key.Peer() }

// Events returns the channel of events, which Close closes.
func (m *Mesh) Events() <-chan Event { return m.events }

// Announce publishes this peer's progress to all members, as often as the size of the mesh allows. A summary that
// has not changed is seldom repeated. Announce fills in Run and Name.
func (m *Mesh) Announce(summary wire.Summary) {
	summary.Run, summary.Name = m.host.Format.Run, m.config.Hello.Name
	m.members.Publish(summary)
}

// PublishDetails sends this peer's details to all members, at most once per announcement period.
func (m *Mesh) PublishDetails(details wire.Details) { m.members.PublishDetails(details) }

// Details returns the latest details of another member. An agent of the first release publishes none.
func (m *Mesh) Details(p consensus.Peer) (wire.Details, bool) { return m.members.Details(p) }

// Members returns the live members sorted by peer, including this one.
func (m *Mesh) Members() []Member {
	records := m.members.Members()
	byShortID := make(map[uint32]consensus.Peer, len(records))
	for _, r := range records {
		byShortID[wire.ShortID(r.Peer)] = r.Peer
	}
	members := make([]Member, 0, len(records))
	for _, r := range records {
		member := Member{Peer: r.Peer, Name: r.Name, Addrs: r.Addrs}
		for _, id := range r.Unlinked {
			if p, known := byShortID[id]; known && p != r.Peer {
				member.Unlinked = append(member.Unlinked, p)
			}
		}
		members = append(members, member)
	}
	return members
}

// Close notifies the other peers and stops everything that Open started. It takes at most about a second, even if
// peers do not respond.
func (m *Mesh) Close() error { return m.shutdown(true) }

// Kill is like Close but notifies no peer, as if the process had been killed.
func (m *Mesh) Kill() error { return m.shutdown(false) }

func (m *Mesh) shutdown(graceful bool) error {
	if !m.host.Seal() {
		return nil
	}
	links := m.allLinks()

	if graceful {
		close(m.leaving)
		m.members.Leave()
		awaitGoodbyes(links)
	}
	m.host.Cancel()
	m.queue.close()
	for _, l := range links {
		l.close()
	}
	stopped := make(chan error, 1)
	go func() { stopped <- m.stop() }()
	select {
	case err := <-stopped:
		if err != nil {
			return fmt.Errorf("close mesh: %w", err)
		}
		return nil
	case <-time.After(closeTimeout):
		return fmt.Errorf("close mesh: the network has not stopped after %v", closeTimeout)
	}
}

// closeTimeout bounds Close if a library or the file system of the address book hangs.
const closeTimeout = 10 * time.Second

func (m *Mesh) stop() error {
	err := m.host.Close()
	if m.reach != nil {
		err = errors.Join(err, m.reach.Close())
	}
	m.host.Wait()
	return err
}

// awaitGoodbyes waits up to byeTimeout for the neighbours to read the goodbye and end their sessions.
func awaitGoodbyes(links []*link) {
	deadline := time.Now().Add(byeTimeout)
	for _, l := range links {
		if s := l.current(); s != nil && s.wasUp() {
			s.sleep(time.Until(deadline))
		}
	}
}

// Stats holds the totals since Open and the current neighbours. Frame bytes are bulk messages and state transfers;
// control bytes are all other packets.
type Stats struct {
	SentFrame, SentControl         int64
	ReceivedFrame, ReceivedControl int64
	// StaleSent and StaleReceived count estimates that a newer one replaced in a queue.
	StaleSent, StaleReceived int64
	Rejected                 map[wire.Reason]int64
	// Neighbours are the links that are up, sorted by peer.
	Neighbours []Neighbour
}

// Neighbour is one link that is up.
type Neighbour struct {
	Peer     consensus.Peer
	Name     string
	Path     Path
	RTT      time.Duration // last heartbeat's round trip; 0: none yet
	Sent     int64         // bytes
	Received int64         // bytes
}

// Stats returns the traffic totals and the links that are up.
func (m *Mesh) Stats() Stats {
	return Stats{
		SentFrame:       m.host.Sent.Frame.Load(),
		SentControl:     m.host.Sent.Control.Load(),
		ReceivedFrame:   m.host.Received.Frame.Load(),
		ReceivedControl: m.host.Received.Control.Load(),
		StaleSent:       m.staleSent.Load(),
		StaleReceived:   m.staleReceived.Load(),
		Rejected:        m.admission.Rejected(),
		Neighbours:      m.neighbours(),
	}
}
