package membership

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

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
	Seeds    []Seed          // addresses through which to join
	Book     string          // path of the address book; empty: in memory only
	MDNS     string          // service name for local discovery; empty: off

	// Visit, if set, replaces the exchange of member lists with a contact. It needs Fixed. The service then has no other
	// members, and takes further contacts from the address book.
	Visit func(context.Context, peer.ID) error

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
	table     *table
	control   *controlTopic // nil if Config.Fixed
	book      *book
	requested chan struct{} // requests an early announcement

	discovering atomic.Bool // mDNS is running

	joined      chan struct{} // closed when the first contact has sent its member list
	closeJoined func()

	mu       sync.Mutex
	contacts map[string]*contact
}

// New returns a service whose only member is the local peer.
func New(h *transport.Host, a *admission.Controller, c Config) *Service {
	self := c.Signer.Latest()
	self.Verified = true
	s := &Service{
		host: h, admission: a, config: c,
		table:     newTable(self.Peer, max(4*c.Members, maxListed)),
		requested: make(chan struct{}, 1),
		joined:    make(chan struct{}),
		contacts:  map[string]*contact{},
	}
	s.book, s.table.trusting = newBook(s), a.Private()
	s.closeJoined = sync.OnceFunc(func() { close(s.joined) })
	s.table.mergeDirect(self, time.Now())
	return s
}

// Start serves Protocol, joins the control topic and starts connecting to contacts. It all stops with the host's
// Group.
func (s *Service) Start() (err error) {
	s.host.OnConnectionChange(s.wakeContact)
	if s.config.Visit == nil {
		s.admission.Serve(Protocol, nil, s.serve)
	}
	if !s.config.Fixed {
		if s.control, err = s.joinTopic(); err != nil {
			return err
		}
		s.host.Go(s.control.receiveLoop)
		s.host.Go(s.control.publishLoop)
		s.host.Go(s.control.watchPeers)
		s.host.Go(s.control.details.publishLoop)
		s.host.Every(s.host.Timing.Heartbeat, s.detect)
		s.host.Go(s.verifyLoop)
		s.startProber()
		s.book.start()
	} else {
		s.book.consult()
	}
	for _, info := range s.config.Contacts {
		s.addContact(info, true)
	}
	for _, seed := range s.config.Seeds {
		s.addSeed(seed)
	}
	if s.config.Visit != nil && s.config.Book != "" {
		stored, _ := ReadBook(s.config.Book, s.host.Format.Run) // the mesh that follows reports the error
		for _, info := range stored {
			s.HandlePeerFound(info)
		}
	}
	if s.config.MDNS != "" {
		s.discovering.Store(true)
		s.host.Go(s.discover)
	}
	return nil
}

// Members returns the live members sorted by peer, including the local one.
func (s *Service) Members() []identity.Record { return s.table.members() }

// Excluded returns, sorted, the peers that are not members for a reason other than silence: they left recently, or
// they are among too many unverified ones. It also returns the number of the latter.
func (s *Service) Excluded() (peers []consensus.Peer, unverified int) { return s.table.excluded() }

// verifiedAddrTTL is how long the addresses of a verified member are kept.
const verifiedAddrTTL = time.Hour

// Learn merges a record that arrived, possibly forwarded, in the announcement a.
func (s *Service) Learn(r identity.Record, a wire.Announce) {
	now := time.Now()
	if r.ID == s.host.ID() {
		if a.Doubt && s.control != nil {
			transport.Signal(s.control.suspected)
		}
		return
	}
	if !s.table.isStale(r) && !s.allowJoin(r) { // a replay must not consume its author's rate limit
		return
	}
	r.Verified = s.admission.Admitted(r.ID)
	before := s.table.record(r.Peer)
	changed := s.table.merge(r, now.Add(-a.Age))
	s.storeAddrs(before, r.Peer)
	if changed {
		s.config.OnChange()
	}
	if a.Doubt {
		s.table.suspect(r, now)
		return
	}
	s.host.Nudge(r.ID)
	s.config.OnAlive(r.ID)
}

// LearnDirect merges a record from a handshake with the member itself.
func (s *Service) LearnDirect(r identity.Record) {
	if !s.allowJoin(r) {
		return
	}
	before := s.table.record(r.Peer)
	changed := s.table.mergeDirect(r, time.Now())
	s.storeAddrs(before, r.Peer)
	if changed {
		s.config.OnChange()
	}
}

// allowJoin applies the allow list and, if r would add a member, the join rate limit.
func (s *Service) allowJoin(r identity.Record) bool {
	return s.admission.Permits(r.ID) &&
		(r.Leaving || s.table.has(r.Peer) || s.admission.Allow(r.ID, s.admission.Limits.Joins))
}

// unverifiedAddrTTL is how long the addresses of an unverified member are kept.
const unverifiedAddrTTL = 5 * time.Minute

// storeAddrs stores a live member's addresses for dialling, in place of those in its earlier record.
func (s *Service) storeAddrs(before identity.Record, member consensus.Peer) {
	if !s.table.has(member) {
		return
	}
	r, ttl := s.table.record(member), unverifiedAddrTTL
	if r.Verified {
		ttl = verifiedAddrTTL
	}
	kept := func(addr string) bool { return slices.Contains(r.Addrs, addr) }
	before.Addrs = slices.DeleteFunc(slices.Clone(before.Addrs), kept)
	s.host.Peerstore().SetAddrs(r.ID, before.AddrInfo().Addrs, 0)
	s.host.Peerstore().AddAddrs(r.ID, r.AddrInfo().Addrs, ttl)
}

// Remove removes a member that sent a goodbye on its link.
func (s *Service) Remove(r identity.Record) {
	if s.table.leave(r, time.Now()) {
		s.config.OnChange()
	}
}

// Suspect records that the link to a member broke. The member expires unless it refutes the suspicion.
func (s *Service) Suspect(p consensus.Peer) { s.table.suspectLocally(p, time.Now()) }
