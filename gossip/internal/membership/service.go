package membership

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Config configures a Service. The callbacks must not block.
type Config struct {
	Signer   *identity.Signer
	Members  int             // expected maximum
	Fixed    bool            // no control topic: members are learned from contacts and links only
	Contacts []peer.AddrInfo // peers through which to join
	MDNS     string          // service name for local discovery; empty: off

	// Linked returns the peers whose links are up. They never expire.
	Linked func() map[consensus.Peer]bool
	// OnChange is called when the member list has changed.
	OnChange func()
	// OnAlive is called for each announcement of a member.
	OnAlive func(peer.ID)
	// OnSummary is called for each progress summary of another member.
	OnSummary func(consensus.Peer, wire.Summary)
}

// Service maintains the member list of one peer. It is safe for concurrent use.
type Service struct {
	host      *transport.Host
	admission *admission.Controller
	config    Config
	roster    *roster
	bulletin  *bulletin    // nil if Config.Fixed
	mdns      mdns.Service // nil if off

	acquainted      chan struct{} // closed when the first contact has sent its member list
	closeAcquainted func()

	mu       sync.Mutex
	contacts map[peer.ID]*contact
}

// New returns a service whose only member is the local peer.
func New(h *transport.Host, a *admission.Controller, c Config) *Service {
	self := c.Signer.Latest()
	self.Verified = true
	m := &Service{
		host: h, admission: a, config: c,
		roster:     newRoster(self.Peer, max(4*c.Members, introductions)),
		acquainted: make(chan struct{}),
		contacts:   map[peer.ID]*contact{},
	}
	m.closeAcquainted = sync.OnceFunc(func() { close(m.acquainted) })
	m.roster.meet(self, time.Now())
	return m
}

// Start serves Protocol, joins the control topic and starts connecting to contacts.
func (m *Service) Start() (err error) {
	m.host.OnConnectionChange(m.wakeContact)
	m.admission.Serve(Protocol, nil, m.onHello)
	if !m.config.Fixed {
		if m.bulletin, err = m.openBulletin(); err != nil {
			return err
		}
		m.host.Go(m.bulletin.listen)
		m.host.Go(m.bulletin.publish)
		m.host.Go(m.bulletin.watch)
		m.startDetector()
		m.startVerifier()
	}
	for _, info := range m.config.Contacts {
		m.AddContact(info)
	}
	m.startMDNS()
	return nil
}

// Close stops local discovery. Everything else stops with the host's Group.
func (m *Service) Close() error {
	if m.mdns == nil {
		return nil
	}
	return m.mdns.Close()
}

// Members returns the live members sorted by peer, including the local one.
func (m *Service) Members() []identity.Record { return m.roster.members() }

// Excluded returns, sorted, the peers that are not members for a reason other than silence: they left recently, or
// they are among too many unverified ones. It also returns the number of the latter.
func (m *Service) Excluded() (peers []consensus.Peer, unverified int) { return m.roster.list() }

// addressLife is how long an address that was heard of is tried.
const addressLife = time.Hour

// Learn takes what a member said of itself, from whoever passed it on.
func (m *Service) Learn(s identity.Record, a wire.Announce) {
	now := time.Now()
	if s.ID == m.host.ID() {
		if a.Doubt && m.bulletin != nil {
			m.bulletin.refute()
		}
		return
	}
	if !m.roster.knows(s) && !m.mayJoin(s) { // whoever repeats old words spends nothing of their author's budget
		return
	}
	s.Verified = m.admission.Admitted(s.ID)
	changed := m.roster.hear(s, now.Add(-a.Age))
	if m.roster.has(s.Peer) {
		m.noteAddrs(s)
	}
	if changed {
		m.config.OnChange()
	}
	if a.Doubt {
		m.roster.doubt(s, now)
		return
	}
	m.config.OnAlive(s.ID)
}

// Meet takes what a peer said of itself over a connection of its own.
func (m *Service) Meet(s identity.Record) {
	if !m.mayJoin(s) {
		return
	}
	changed := m.roster.meet(s, time.Now())
	m.noteAddrs(s)
	if changed {
		m.config.OnChange()
	}
}

// mayJoin tells whether a peer may be a member, unless it is one or says that it is none any more.
func (m *Service) mayJoin(s identity.Record) bool {
	return m.admission.Permits(s.ID) && (s.Leaving || m.roster.has(s.Peer) || m.admission.Allow(s.ID, m.admission.Limits.Joins))
}

// hearsayLife is how long an address of a peer is tried that this one has not met.
const hearsayLife = 5 * time.Minute

// noteAddrs stores a member's addresses for dialling.
func (m *Service) noteAddrs(s identity.Record) {
	ttl := hearsayLife
	if m.roster.hasMet(s.Peer) {
		ttl = addressLife
	}
	m.host.Peerstore().AddAddrs(s.ID, s.AddrInfo().Addrs, ttl)
}

// Remove removes a member that said goodbye.
func (m *Service) Remove(s identity.Record) {
	if m.roster.leave(s, time.Now()) {
		m.config.OnChange()
	}
}

// Suspect notes that the link to a member broke. Somebody else may still have one: it is asked for a sign of life.
func (m *Service) Suspect(p consensus.Peer) { m.roster.miss(p, time.Now()) }
