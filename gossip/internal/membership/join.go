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
func (m *Service) connect(info peer.AddrInfo) (*transport.Stream, identity.Record, error) {
	ctx, cancel := context.WithTimeout(m.host.Context(), 2*m.host.Timing.Handshake)
	defer cancel()
	if err := m.host.Dial(ctx, info); err != nil {
		return nil, identity.Record{}, err
	}
	return m.admission.OpenStream(ctx, info.ID, Protocol)
}

// join connects to a peer and merges its member list into the table.
func (m *Service) join(info peer.AddrInfo) error {
	p, theirs, err := m.connect(info)
	if err != nil {
		return err
	}
	defer p.Reset()
	defer p.ResetAfter(m.host.Timing.Handshake)()
	m.Meet(theirs)
	return m.takeIntroductions(p)
}

// introductions is the largest number of members that one contact tells about.
const introductions = 4096

func (m *Service) takeIntroductions(p *transport.Stream) error {
	for range introductions {
		packet, _, err := p.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("read introductions: %w", err)
		}
		introduced, ok := packet.(wire.Announce)
		if !ok {
			return transport.Unexpected(packet)
		}
		s, err := identity.Open(m.host.Format, introduced.Member)
		if err != nil {
			return err
		}
		m.Learn(s, introduced)
	}
	return nil
}

// onHello introduces the members to a peer that makes contact.
func (m *Service) onHello(p *transport.Stream, _ identity.Record) {
	defer p.ResetAfter(m.host.Timing.Handshake)()
	if err := m.introduce(p, consensus.Peer(p.Peer().String())); err != nil {
		m.admission.ReportError(p.Peer(), err)
	}
	p.Close()
}

// introduce tells a new contact about the members.
func (m *Service) introduce(p *transport.Stream, to consensus.Peer) error {
	told := 0
	for _, known := range m.roster.alive() {
		if known.Peer == m.roster.self || known.Peer == to || told == introductions {
			continue
		}
		told++
		if err := p.Send(wire.Announce{Member: known.Signed, Age: time.Since(known.heard)}); err != nil {
			return fmt.Errorf("introduce members: %w", err)
		}
	}
	return nil
}
