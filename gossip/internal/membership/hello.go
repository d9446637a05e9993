package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Protocol is the stream on which a joining peer receives the member list of a contact.
const Protocol protocol.ID = "/starling/1/hello"

// connect dials a peer and opens a Protocol stream.
func (s *Service) connect(ctx context.Context, info peer.AddrInfo) (*transport.Stream, identity.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*s.host.Timing.Handshake)
	defer cancel()
	if err := s.host.Dial(ctx, info); err != nil {
		return nil, identity.Record{}, err
	}
	if !s.table.has(consensus.Peer(info.ID.String())) {
		if err := s.admission.CheckName(ctx, info.ID, !s.onlyDiscovered(info.ID)); err != nil {
			return nil, identity.Record{}, err
		}
	}
	return s.admission.OpenStream(ctx, info.ID, Protocol)
}

// Greet dials a peer and completes a handshake, which admits and verifies both ends.
func (s *Service) Greet(info peer.AddrInfo) error { return s.GreetContext(s.host.Context(), info) }

// GreetContext is like Greet, but gives up when ctx ends.
func (s *Service) GreetContext(ctx context.Context, info peer.AddrInfo) error {
	stream, _, err := s.connect(ctx, info)
	if err == nil {
		stream.Reset()
	}
	return err
}

// join connects to a peer and merges its member list into the table.
func (s *Service) join(info peer.AddrInfo) error {
	if s.config.Visit != nil {
		ctx, cancel := context.WithTimeout(s.host.Context(), 2*s.host.Timing.Handshake)
		defer cancel()
		if err := s.host.Dial(ctx, info); err != nil {
			return err
		}
		return s.config.Visit(ctx, info.ID)
	}
	stream, remote, err := s.connect(s.host.Context(), info)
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
