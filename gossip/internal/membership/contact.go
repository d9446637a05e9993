package membership

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// ContactStatus is the result of the last attempt to join through a contact.
type ContactStatus struct {
	peer.AddrInfo
	Seed  string // the address as configured, if it has no peer ID; ID is then empty until a peer answers
	Tried bool   // false until the first attempt ends
	Err   error

	Configured bool // and not discovered
}

// contact is a configured or discovered peer to which the service stays connected, whether or not it is a neighbour.
type contact struct {
	status ContactStatus // guarded by Service.mu
	wake   chan struct{} // signalled when a connection opens or closes
	tried  chan struct{} // closed when the first attempt ends
}

func newContact(status ContactStatus, configured bool) *contact {
	status.Configured = configured
	return &contact{status: status, wake: make(chan struct{}, 1), tried: make(chan struct{})}
}

// AddContact starts maintaining a connection to a discovered peer, or adds addresses to an existing contact.
func (s *Service) AddContact(info peer.AddrInfo) { s.addContact(info, false) }

func (s *Service) addContact(info peer.AddrInfo, configured bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.contacts[string(info.ID)]
	switch {
	case c == nil:
		c = newContact(ContactStatus{AddrInfo: info}, configured)
		if !s.register(string(info.ID), c, func() { s.maintain(s.host.Context(), c) }) {
			return
		}
	case !c.status.Configured:
		c.status.Addrs = info.Addrs
	}
	s.host.Peerstore().AddAddrs(info.ID, info.Addrs, peerstore.TempAddrTTL)
	if c.status.Err != nil {
		transport.Signal(c.wake)
	}
}

// register adds a contact and runs f until the contact is no longer needed. s.mu must be held.
func (s *Service) register(key string, c *contact, f func()) bool {
	if len(s.contacts) >= maxListed || !s.host.Go(func() {
		f()
		s.setStatus(c, nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.contacts[key] == c && s.host.Context().Err() == nil {
			delete(s.contacts, key)
		}
	}) {
		return false
	}
	s.contacts[key] = c
	return true
}

var errSelf = errors.New("this peer listens there")

// maintain joins through a contact, and again whenever the connection is lost, until ctx ends.
func (s *Service) maintain(ctx context.Context, c *contact) {
	retry, tag := s.host.NewBackoff(s.status(c).ID), "contact"
	if s.status(c).Configured {
		retry, tag = s.host.NewEagerBackoff(s.status(c).ID), transport.WatchContact
	}
	for ctx.Err() == nil {
		info, err := s.locate(ctx, c)
		if errors.Is(err, errSelf) {
			s.host.Go(func() { s.admission.ProbeSelf(info.Addrs[:1]) })
			return
		}
		if err == nil {
			err = s.join(info)
		}
		if !s.explainsBan(s.status(c)) {
			s.setStatus(c, err)
		}
		if err != nil {
			s.admission.ReportError(info.ID, err)
			retry.Wait(ctx, c.wake, err)
			continue
		}
		s.closeJoined()
		s.host.ConnManager().Protect(info.ID, tag)
		for ctx.Err() == nil && s.admission.Admitted(info.ID) {
			transport.Sleep(ctx, s.host.Timing.RetryMax, c.wake)
		}
		s.host.ConnManager().Unprotect(info.ID, tag)
		retry.Reset()
		retry.Wait(ctx, nil, nil)
	}
}

// explainsBan reports whether a contact is banned and its status names the invalid packet. Attempts during the ban
// fail with errors that do not.
func (s *Service) explainsBan(status ContactStatus) bool {
	var invalid *wire.Error
	return errors.As(status.Err, &invalid) && s.admission.Banned(status.ID)
}

// locate returns the peer of a contact. For a seed, it asks which peer listens there now.
func (s *Service) locate(ctx context.Context, c *contact) (peer.AddrInfo, error) {
	status := s.status(c)
	if status.Seed == "" || s.host.Connected(status.ID) {
		return status.AddrInfo, nil
	}
	id, err := s.host.Discover(ctx, status.Addrs)
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.status.ID = id; id == s.host.ID() {
		err = errSelf
	}
	return c.status.AddrInfo, err
}

func (s *Service) status(c *contact) ContactStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.status
}

func (s *Service) setStatus(c *contact, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.status.Tried {
		close(c.tried)
	}
	c.status.Tried, c.status.Err = true, err
}

func (s *Service) wakeContact(id peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.contacts {
		if c.status.ID == id {
			transport.Signal(c.wake)
		}
	}
}

// onlyDiscovered reports whether local discovery found a peer that is not also a configured contact.
func (s *Service) onlyDiscovered(id peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.contacts {
		if c.status.Configured && c.status.ID == id {
			return false
		}
	}
	return s.contacts[string(id)] != nil
}

// Contacts returns the status of every contact, in no particular order. A seed has one for each of its addresses, or
// one without addresses until its name resolves.
func (s *Service) Contacts() []ContactStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []ContactStatus
	for _, c := range s.contacts {
		resolved := c.status.Seed != "" && c.status.Addrs == nil && c.status.Tried && c.status.Err == nil
		if !resolved && c.status.ID != s.host.ID() {
			all = append(all, c.status)
		}
	}
	return all
}

// AwaitContacts blocks until one contact has sent its member list or all have failed. The other contacts and the
// address book then get a short time to connect, because one of them may have the only state or the latest.
func (s *Service) AwaitContacts(ctx context.Context) {
	await := func(event, limit <-chan struct{}) bool {
		select {
		case <-event:
			return true
		case <-limit:
		case <-ctx.Done():
		case <-s.host.Context().Done():
		}
		return false
	}
	awaitAll := func(limit <-chan struct{}) {
		for c := s.untried(); c != nil && await(c.tried, limit); {
			c = s.untried()
		}
	}
	awaitAll(s.joined)
	grace, cancel := context.WithTimeout(ctx, s.host.Timing.Handshake/10)
	defer cancel()
	awaitAll(grace.Done())
	await(s.book.consulted, grace.Done())
}

// untried returns a contact whose first attempt has not ended, or nil.
func (s *Service) untried() *contact {
	s.mu.Lock()
	defer s.mu.Unlock()
	contacts := slices.Collect(maps.Values(s.contacts))
	if i := slices.IndexFunc(contacts, func(c *contact) bool { return !c.status.Tried }); i >= 0 {
		return contacts[i]
	}
	return nil
}
