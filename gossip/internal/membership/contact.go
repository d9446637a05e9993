package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// ContactStatus is the result of the last attempt to join through a contact.
type ContactStatus struct {
	peer.AddrInfo
	Tried bool // false until the first attempt ends
	Err   error
}

// contact is a configured or discovered peer to which the service stays connected, whether or not it is a neighbour.
type contact struct {
	status ContactStatus // Tried and Err are guarded by Service.mu
	wake   chan struct{} // signalled when a connection opens or closes
	tried  chan struct{} // closed when the first attempt ends
}

// AddContact starts maintaining a connection to a peer, unless it is already a contact.
func (s *Service) AddContact(info peer.AddrInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.contacts[info.ID] != nil || len(s.contacts) >= maxListed {
		return
	}
	s.host.ConnManager().Protect(info.ID, "contact")
	// Host.Connect would keep the addresses for only two minutes.
	s.host.Peerstore().AddAddrs(info.ID, info.Addrs, peerstore.PermanentAddrTTL)
	c := &contact{status: ContactStatus{AddrInfo: info}, wake: make(chan struct{}, 1), tried: make(chan struct{})}
	if s.host.Go(func() { s.maintain(c) }) {
		s.contacts[info.ID] = c
	}
}

// maintain joins through a contact, and again whenever the connection is lost, until shutdown.
func (s *Service) maintain(c *contact) {
	ctx, info := s.host.Context(), c.status.AddrInfo
	retry := s.host.NewBackoff(info.ID)
	for ctx.Err() == nil {
		err := s.join(info)
		s.setStatus(c, err)
		if err != nil {
			s.admission.ReportError(info.ID, err)
			retry.Wait(ctx, c.wake, err)
			continue
		}
		s.closeJoined()
		retry.Reset()
		for ctx.Err() == nil && s.host.Connected(info.ID) {
			transport.Sleep(ctx, s.host.Timing.RetryMax, c.wake)
		}
		retry.Wait(ctx, nil, nil)
	}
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
	if c := s.contacts[id]; c != nil {
		transport.Signal(c.wake)
	}
}

// Contacts returns the status of every contact, in no particular order.
func (s *Service) Contacts() []ContactStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []ContactStatus
	for _, c := range s.contacts {
		all = append(all, c.status)
	}
	return all
}

// AwaitContacts blocks until one contact has sent its member list or all have failed. The other contacts then get a
// short time to connect, because one of them may have the only state or the latest.
func (s *Service) AwaitContacts(ctx context.Context) {
	s.mu.Lock()
	contacts := slices.Collect(maps.Values(s.contacts))
	s.mu.Unlock()
	await := func(limit <-chan struct{}) {
		for _, c := range contacts {
			select {
			case <-c.tried:
			case <-limit:
			case <-ctx.Done():
			case <-s.host.Context().Done():
			}
		}
	}
	await(s.joined)
	grace, cancel := context.WithTimeout(ctx, s.host.Timing.Handshake/10)
	defer cancel()
	await(grace.Done())
}

// Discovering reports whether mDNS is running and may add contacts.
func (s *Service) Discovering() bool { return s.mdns != nil }

// startMDNS starts local discovery. A failure, which is common in containers, is only logged.
func (s *Service) startMDNS() {
	if s.config.MDNS == "" {
		return
	}
	s.mdns = mdns.NewMdnsService(s.host, s.config.MDNS, s)
	if err := s.mdns.Start(); err != nil {
		s.host.Log.Warn("cannot look for peers in the local network", zap.Error(err))
		s.mdns = nil
	}
}

// HandlePeerFound implements mdns.Notifee. It adds the peer as a contact.
func (s *Service) HandlePeerFound(info peer.AddrInfo) {
	if info.ID == s.host.ID() || !s.admission.Permits(info.ID) {
		return
	}
	s.host.Log.Info("found in the local network", zap.Stringer("peer", info.ID))
	s.AddContact(peer.AddrInfo{ID: info.ID, Addrs: ma.Unique(info.Addrs)})
}

// Protocol is the stream on which a joining peer receives the member list of a contact.
const Protocol protocol.ID = "/starling/1/hello"

// connect dials a peer and opens a Protocol stream.
func (s *Service) connect(info peer.AddrInfo) (*transport.Stream, identity.Record, error) {
	ctx, cancel := context.WithTimeout(s.host.Context(), 2*s.host.Timing.Handshake)
	defer cancel()
	if err := s.host.Dial(ctx, info); err != nil {
		return nil, identity.Record{}, err
	}
	return s.admission.OpenStream(ctx, info.ID, Protocol)
}

// join connects to a peer and merges its member list into the table.
func (s *Service) join(info peer.AddrInfo) error {
	stream, remote, err := s.connect(info)
	if err != nil {
		return err
	}
	defer stream.Reset()
	defer stream.ResetAfter(s.host.Timing.Handshake)()
	s.LearnDirect(remote)
	return s.receiveMembers(stream)
}

// maxListed bounds the records in a member list, and the number of contacts.
const maxListed = 4096

func (s *Service) receiveMembers(stream *transport.Stream) error {
	for range maxListed {
		packet, _, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("read the member list: %w", err)
		}
		listed, ok := packet.(wire.Announce)
		if !ok {
			return transport.Unexpected(packet)
		}
		r, err := identity.Open(s.host.Format, listed.Member)
		if err != nil {
			return err
		}
		s.Learn(r, listed)
	}
	return nil
}

// serve handles a Protocol stream.
func (s *Service) serve(stream *transport.Stream, _ identity.Record) {
	defer stream.ResetAfter(s.host.Timing.Handshake)()
	if err := s.sendMembers(stream, consensus.Peer(stream.Peer().String())); err != nil {
		s.admission.ReportError(stream.Peer(), err)
	}
	stream.Close()
}

// sendMembers sends the records of all members except the two ends of the stream.
func (s *Service) sendMembers(stream *transport.Stream, to consensus.Peer) error {
	sent := 0
	for _, e := range s.table.alive() {
		if e.Peer == s.table.self || e.Peer == to || sent == maxListed {
			continue
		}
		sent++
		if err := stream.Send(wire.Announce{Member: e.Signed, Age: time.Since(e.lastSeen)}); err != nil {
			return fmt.Errorf("send the member list: %w", err)
		}
	}
	return nil
}
