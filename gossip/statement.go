package gossip

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// statement is what a member said of itself, as it was sealed with the member's key: whoever passes it on
// can prove it, and cannot change it.
type statement struct {
	wire.Member
	ID       peer.ID
	Peer     consensus.Peer // the same as text
	Signed   []byte
	Habits   string       // from its hello; empty: somebody told
	Via      ma.Multiaddr // the other end of the connection on which the member said so itself; nil: somebody told
	Verified bool         // it has shaken hands with this peer
}

// Newer tells whether s was said after an earlier statement of the same member.
func (s statement) Newer(than statement) bool {
	if s.Incarnation != than.Incarnation {
		return s.Incarnation > than.Incarnation
	}
	return s.Beat > than.Beat
}

func (s statement) member() Member {
	return Member{Peer: s.Peer, Name: s.Name, Addrs: s.Addrs}
}

// envelope is a member as libp2p seals it. Its envelopes name the key, so nothing in the member need do so.
type envelope struct {
	format wire.Format
	member wire.Member
}

var _ record.Record = (*envelope)(nil)

// Domain keeps a signature from meaning anything elsewhere.
func (*envelope) Domain() string { return "starling-member" }

// Codec names the payload.
func (*envelope) Codec() []byte { return []byte("/starling/member") }

// MarshalRecord encodes the member as a packet.
func (e *envelope) MarshalRecord() ([]byte, error) { return e.format.Append(nil, e.member) }

// UnmarshalRecord decodes it.
func (e *envelope) UnmarshalRecord(b []byte) error {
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

// seal signs what a member says of itself.
func (k Key) seal(f wire.Format, m wire.Member) (statement, error) {
	signed, err := record.Seal(&envelope{f, m}, k.private)
	if err != nil {
		return statement{}, fmt.Errorf("sign the announcement: %w", err)
	}
	sealed, err := signed.Marshal()
	if err != nil {
		return statement{}, fmt.Errorf("encode the announcement: %w", err)
	}
	return statement{Member: m, ID: k.id, Peer: k.Peer(), Signed: sealed}, nil
}

// unseal checks whose statement this is, and that it is of this run.
func unseal(f wire.Format, sealed []byte) (statement, error) {
	opened := envelope{format: f}
	signed, err := record.ConsumeTypedEnvelope(sealed, &opened)
	if err != nil {
		var bad *wire.Error
		if errors.As(err, &bad) {
			return statement{}, bad
		}
		return statement{}, &wire.Error{
			Reason: wire.Token, Detail: "what a member says of itself is not signed by it: " + err.Error(),
		}
	}
	if opened.member.Run != f.Run {
		return statement{}, &wire.Error{Reason: wire.Token, Detail: "a member of another run"}
	}
	id, err := peer.IDFromPublicKey(signed.PublicKey)
	if err != nil {
		return statement{}, &wire.Error{Reason: wire.Token, Detail: "the key of a member is unusable: " + err.Error()}
	}
	return statement{Member: opened.member, ID: id, Peer: consensus.Peer(id.String()), Signed: sealed}, nil
}

// voice is what this peer says of itself.
type voice struct {
	mesh        *Mesh
	incarnation uint64

	mu   sync.Mutex
	last statement
}

func newVoice(m *Mesh) *voice { return &voice{mesh: m, incarnation: uint64(time.Now().UnixNano())} }

// Next says something newer than ever before.
func (v *voice) Next(leaving bool) (statement, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s, err := v.mesh.config.Key.seal(v.mesh.host.Format, wire.Member{
		Run: v.mesh.host.Format.Run, Incarnation: v.incarnation, Beat: v.last.Beat + 1, Leaving: leaving,
		Name: v.mesh.config.Hello.Name, Addrs: v.mesh.host.DialableAddrs(),
	})
	if err == nil {
		v.last = s
	}
	return s, err
}

// Latest is what was said last.
func (v *voice) Latest() statement {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.last
}
