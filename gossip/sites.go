package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/membership"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// sitesProtocol carries one message in each direction between peers that train on tables: a u32 length and its bytes.
const sitesProtocol protocol.ID = "/starling/1/sites"

const (
	// MaxSiteMessage bounds a message of AskSite, and its answer.
	MaxSiteMessage = 8 << 20
	// maxSiteStreams bounds the messages that are read at a time. Further ones wait.
	maxSiteStreams = 8
)

// ErrNoSite is the error of AskSite for a peer that trains on no table, or whose release lacks the protocol.
var ErrNoSite = errors.New("it trains on no table, or has an older release")

// serveSites answers with Config.Sites.
func (m *Mesh) serveSites() {
	slots := make(chan struct{}, maxSiteStreams)
	m.admission.ServeEarly(sitesProtocol, func(s *transport.Stream) {
		defer s.ResetAfter(m.host.Timing.Stall)()
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-m.host.Context().Done():
			return
		}
		message, err := readSiteMessage(s)
		if err == nil {
			err = writeSiteMessage(s, m.config.Sites(consensus.Peer(s.Peer().String()), message))
		}
		if err != nil {
			m.admission.ReportError(s.Peer(), err)
		}
	})
}

// AskSite sends a message to the Config.Sites of a connected peer, and returns the answer. It blocks on the network.
func (m *Mesh) AskSite(ctx context.Context, to consensus.Peer, message []byte) ([]byte, error) {
	id, err := peer.Decode(string(to))
	if err != nil {
		return nil, err
	}
	s, err := m.openSite(ctx, id)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	defer s.ResetAfter(m.host.Timing.Stall)()
	defer context.AfterFunc(ctx, s.Reset)()
	if err := writeSiteMessage(s, message); err != nil {
		return nil, err
	}
	return readSiteMessage(s)
}

func (m *Mesh) openSite(ctx context.Context, id peer.ID) (*transport.Stream, error) {
	s, err := m.admission.OpenEarly(ctx, id, sitesProtocol)
	if errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) {
		err = ErrNoSite
	}
	return s, err
}

// visit completes a handshake with a contact of a lobby.
func (m *Mesh) visit(ctx context.Context, id peer.ID) error {
	s, err := m.openSite(ctx, id)
	if err == nil {
		s.Close()
	}
	return err
}

func writeSiteMessage(w io.Writer, message []byte) error {
	if len(message) > MaxSiteMessage {
		return fmt.Errorf("message of %d bytes: at most %d", len(message), MaxSiteMessage)
	}
	_, err := w.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(message))), message...))
	return err
}

// readSiteMessage allocates only as bytes arrive.
func readSiteMessage(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.LittleEndian, &size); err != nil {
		return nil, err
	}
	if size > MaxSiteMessage {
		detail := fmt.Sprintf("message of %d bytes about a table: at most %d", size, MaxSiteMessage)
		return nil, &wire.Error{Reason: wire.Size, Detail: detail, Lost: true}
	}
	message, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(message) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return message, err
}

// Connected returns the peers to which a connection is open, whether or not they belong to the run.
func (m *Mesh) Connected() []consensus.Peer {
	var peers []consensus.Peer
	for _, id := range m.host.Network().Peers() {
		peers = append(peers, consensus.Peer(id.String()))
	}
	return peers
}

// HasBootstrap reports whether Config.Peers names any peer other than this one, as far as is known.
func (m *Mesh) HasBootstrap() bool {
	return slices.ContainsFunc(m.members.Contacts(), func(c membership.ContactStatus) bool { return c.Configured })
}

// Bound returns the addresses of a lobby with the ports that the system has chosen, for the Listen of the next mesh.
func (m *Mesh) Bound() []string {
	var addrs []string
	for _, addr := range m.host.Network().ListenAddresses() {
		addrs = append(addrs, addr.String())
	}
	slices.Sort(addrs)
	return addrs
}
