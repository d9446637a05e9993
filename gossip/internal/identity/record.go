package identity

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Record is a member's signed description of itself. Other peers can forward it but cannot alter it.
type Record struct {
	wire.Member
	ID               peer.ID
	Peer             consensus.Peer // ID as text
	Signed           []byte         // the encoded envelope, for forwarding
	AdvisorySettings string         // Habits of the member's hello; empty if forwarded
	Via              ma.Multiaddr   // remote address of the handshake; nil if forwarded
	Verified         bool           // the member has completed a handshake with this peer
	Unlinked         []uint32       // wire.ShortID of the members to which it cannot connect
}

// Newer reports whether r supersedes another record of the same member.
func (r Record) Newer(than Record) bool {
	if r.Incarnation != than.Incarnation {
		return r.Incarnation > than.Incarnation
	}
	return r.Beat > than.Beat
}

// Location returns the member's name and, if known, its IP address, for messages.
func (r Record) Location() string {
	if r.Via == nil {
		return r.Name
	}
	return r.Name + " at " + transport.Location(r.Via)
}

// AddrInfo returns the member's ID and those of its addresses that parse.
func (r Record) AddrInfo() peer.AddrInfo {
	info := peer.AddrInfo{ID: r.ID}
	for _, addr := range r.Addrs {
		if parsed, err := ma.NewMultiaddr(addr); err == nil {
			info.Addrs = append(info.Addrs, parsed)
		}
	}
	return info
}

// payload adapts wire.Member to libp2p's signed envelopes. The envelope carries the public key, so the payload
// needs no peer ID.
type payload struct {
	format wire.Format
	member wire.Member
}

var _ record.Record = (*payload)(nil)

// Domain separates these signatures from other uses of the key.
func (*payload) Domain() string { return "starling-member" }

// Codec names the payload.
func (*payload) Codec() []byte { return []byte("/starling/member") }

// MarshalRecord encodes the member as a packet.
func (e *payload) MarshalRecord() ([]byte, error) { return e.format.Append(nil, e.member) }

// UnmarshalRecord decodes a member packet.
func (e *payload) UnmarshalRecord(b []byte) error {
	packet, err := e.format.Decode(b)
	if err != nil {
		return err
	}
	member, ok := packet.(wire.Member)
	if !ok {
		return transport.Unexpected(packet)
	}
	e.member = member
	return nil
}

// Sign returns m as a record signed with key.
func Sign(key crypto.PrivKey, f wire.Format, m wire.Member) (Record, error) {
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return Record{}, fmt.Errorf("derive peer id: %w", err)
	}
	signed, err := record.Seal(&payload{f, m}, key)
	if err != nil {
		return Record{}, fmt.Errorf("sign the announcement: %w", err)
	}
	data, err := signed.Marshal()
	if err != nil {
		return Record{}, fmt.Errorf("encode the announcement: %w", err)
	}
	return newRecord(m, id, data), nil
}

func newRecord(m wire.Member, id peer.ID, signed []byte) Record {
	r := Record{Member: m, ID: id, Peer: consensus.Peer(id.String()), Signed: signed}
	r.Addrs, r.Unlinked = splitUnlinked(m.Addrs)
	return r
}

// Open decodes a signed record and verifies its signature and run. Its errors are of type *wire.Error.
func Open(f wire.Format, data []byte) (Record, error) {
	opened := payload{format: f}
	signed, err := record.ConsumeTypedEnvelope(data, &opened)
	if err != nil {
		if bad, ok := errors.AsType[*wire.Error](err); ok {
			return Record{}, bad
		}
		return Record{}, &wire.Error{
			Reason: wire.Token, Detail: "the member record is not signed by its member: " + err.Error(),
		}
	}
	if opened.member.Run != f.Run {
		return Record{}, &wire.Error{Reason: wire.Token, Detail: "a member of another run"}
	}
	id, err := peer.IDFromPublicKey(signed.PublicKey)
	if err != nil {
		return Record{}, &wire.Error{Reason: wire.Token, Detail: "the key of a member is unusable: " + err.Error()}
	}
	return newRecord(opened.member, id, data), nil
}

// Signer issues the local peer's records. It is safe for concurrent use.
type Signer struct {
	host *transport.Host

	mu       sync.Mutex
	last     Record
	unlinked []uint32
}

// NewSigner starts a new incarnation of the host's identity and signs its first record.
func NewSigner(h *transport.Host, name string) (*Signer, error) {
	s := &Signer{host: h}
	s.last.Member = wire.Member{Run: h.Format.Run, Incarnation: uint64(time.Now().UnixNano()), Name: name}
	_, err := s.Next(false)
	return s, err
}

// Next signs a record with the host's current addresses that supersedes all earlier ones.
func (s *Signer) Next(leaving bool) (Record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.last.Member
	m.Beat, m.Leaving, m.Addrs = m.Beat+1, m.Leaving || leaving, s.addrs()
	r, err := Sign(s.host.Peerstore().PrivKey(s.host.ID()), s.host.Format, m)
	if err == nil {
		s.last = r
	}
	return r, err
}

// addrs returns the address list of the next record.
func (s *Signer) addrs() []string {
	unlinked := joinUnlinked(s.unlinked)
	addrs := transport.Strings(append(s.host.DirectAddrs(), s.host.RelayAddrs()...))
	addrs = slices.DeleteFunc(addrs, func(addr string) bool { return len(addr) > wire.MaxAddress })
	return append(addrs[:min(len(addrs), wire.MaxAddresses-len(unlinked))], unlinked...)
}

// SetUnlinked sets the members that later records list as unlinked, at most MaxUnlinked.
func (s *Signer) SetUnlinked(ids []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unlinked = ids
}

// Outdated reports whether the addresses or the unlinked members have changed since the last record.
func (s *Signer) Outdated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.last.Leaving && !slices.Equal(s.addrs(), slices.Concat(s.last.Addrs, joinUnlinked(s.last.Unlinked)))
}

// Latest returns the last record signed.
func (s *Signer) Latest() Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}
