package gossip

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// greet is the handshake of the side that opened the stream: hello, hello back, verdict. It returns what
// the other one says of itself.
func (m *Mesh) greet(p *transport.Stream) (identity.Record, error) {
	if err := m.prove(p); err != nil {
		return identity.Record{}, err
	}
	mine := m.myHello()
	if err := p.Send(mine); err != nil {
		return identity.Record{}, fmt.Errorf("say hello: %w", err)
	}
	theirs, err := transport.Expect[wire.Hello](p)
	if err != nil {
		return identity.Record{}, err
	}
	if differs := wire.Compare(mine, theirs); differs != nil {
		return identity.Record{}, &transport.Refusal{Refuse: *differs}
	}
	packet, _, err := p.Receive()
	if err != nil {
		return identity.Record{}, fmt.Errorf("read answer to hello: %w", err)
	}
	switch packet := packet.(type) {
	case wire.Welcome:
		said, err := m.unsealHello(p, theirs)
		if err == nil {
			m.admit(p.Peer())
		}
		return said, err
	case wire.Refuse:
		if packet.Code.Temporary() { // it is of this run all the same
			m.admit(p.Peer())
		}
		refused := &transport.Refusal{Refuse: packet, By: theirs.Name}
		refused.Proved = packet.Code == wire.CodeSameKey && m.hasTwin(p)
		return identity.Record{}, refused
	}
	return identity.Record{}, transport.Unexpected(packet)
}

// answer is the handshake of the other side. admit may refuse a peer that matches in all else.
func (m *Mesh) answer(p *transport.Stream, admit func(identity.Record) *wire.Refuse) (identity.Record, error) {
	hello, err := m.demand(p)
	if err != nil {
		return identity.Record{}, err
	}
	mine := m.myHello()
	differs := wire.Compare(mine, hello)
	theirs := identity.Record{}
	if differs == nil {
		if theirs, err = m.unsealHello(p, hello); err != nil {
			return theirs, err
		}
		m.admit(p.Peer())
		differs = admit(theirs)
	}
	if err := p.Send(mine); err != nil {
		return theirs, fmt.Errorf("answer hello: %w", err)
	}
	if differs == nil {
		return theirs, p.Send(wire.Welcome{})
	}
	err = errors.Join(&transport.Refusal{Refuse: *differs}, p.Send(*differs))
	if differs.Code == wire.CodeSameKey {
		err = errors.Join(err, p.Send(wire.Announce{Member: m.link(theirs.ID).said()}))
	}
	return theirs, err
}

// unsealHello returns what the peer at the other end says of itself.
func (m *Mesh) unsealHello(p *transport.Stream, hello wire.Hello) (identity.Record, error) {
	s, err := identity.Open(m.host.Format, hello.Member)
	if err == nil && s.ID != p.Raw.Conn().RemotePeer() {
		err = &wire.Error{Reason: wire.Token, Detail: "a hello in the name of " + string(s.Peer), Lost: true}
	}
	s.Habits, s.Via, s.Verified = hello.Habits, p.Raw.Conn().RemoteMultiaddr(), true
	return s, err
}

// leastHello is the body of a hello that is always read, so that a difference of models can be explained.
const leastHello = 64 << 10

func helloSize(hello wire.Hello) int {
	encoded, err := wire.Format{}.Append(nil, hello)
	if err != nil {
		panic(err) // Validate has encoded it
	}
	return len(encoded)
}

// admit lets a peer of this run out of the lobby and to the control topic.
func (m *Mesh) admit(id peer.ID) {
	if m.lobby.admit(id) {
		m.door.open(id)
	}
	if m.roster.greeted(consensus.Peer(id.String())) {
		m.membersChanged()
	}
}

// clearLobby closes connections that nobody said hello on.
func (m *Mesh) clearLobby() {
	tick := time.NewTicker(min(time.Second, m.lobby.patience/4))
	defer tick.Stop()
	for {
		select {
		case <-m.host.Context().Done():
			return
		case now := <-tick.C:
			dismissed(m.lobby.overdue(now)...)
		}
	}
}

// hangUp ends a handshake that failed. A refusal of this side must still arrive, so its stream is not reset.
func hangUp(p *transport.Stream, err error) {
	var refuse *transport.Refusal
	if errors.As(err, &refuse) && refuse.By == "" {
		p.Close()
		return
	}
	p.Reset()
}

func (m *Mesh) myHello() wire.Hello {
	hello := m.config.Hello
	hello.Version, hello.Member = wire.Version, m.voice.Latest().Signed
	m.mu.Lock()
	hello.Epoch = m.epoch
	m.mu.Unlock()
	return hello
}

// noteHandshake counts and logs a handshake that failed, unless it only came too early.
func (m *Mesh) noteHandshake(id peer.ID, err error) {
	var refuse *transport.Refusal
	var bad *wire.Error
	switch {
	case errors.As(err, &refuse) && refuse.Code == wire.CodeSameKey:
		if refuse.Proved {
			m.sameKey(refuse.By, refuse.Text, true)
		} else if refuse.By != "" {
			m.offend(id, &wire.Error{Reason: wire.Token, Detail: "no proof that another agent uses this identity", Lost: true})
		}
	case errors.As(err, &refuse):
		if !refuse.Code.Temporary() {
			m.reject(id, refuse.Code.Reason(), refuse.Error(), 1)
		}
	case errors.As(err, &bad):
		m.offend(id, bad)
	default:
		m.host.Log.Debug("handshake broke off", zap.Stringer("peer", id), zap.Error(err))
	}
}
