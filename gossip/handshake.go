package gossip

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// refusal is a handshake that ended with a reason.
type refusal struct {
	wire.Refuse
	By string // name of the peer that refused; empty when it was this one
	// Proved says that another agent uses this identity: its own words sealed with the key, came too.
	Proved bool
}

func (r *refusal) Error() string {
	if r.By == "" {
		return r.Text
	}
	return fmt.Sprintf("peer %s refused: %s", r.By, r.Text)
}

// greet is the handshake of the side that opened the stream: hello, hello back, verdict. It returns what
// the other one says of itself.
func (m *Mesh) greet(p *pipe) (statement, error) {
	if err := m.prove(p); err != nil {
		return statement{}, err
	}
	mine := m.myHello()
	if err := p.Send(mine); err != nil {
		return statement{}, fmt.Errorf("say hello: %w", err)
	}
	theirs, err := expect[wire.Hello](p)
	if err != nil {
		return statement{}, err
	}
	if differs := wire.Compare(mine, theirs); differs != nil {
		return statement{}, &refusal{Refuse: *differs}
	}
	packet, _, err := p.Receive()
	if err != nil {
		return statement{}, fmt.Errorf("read answer to hello: %w", err)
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
		refused := &refusal{Refuse: packet, By: theirs.Name}
		refused.Proved = packet.Code == wire.CodeSameKey && m.hasTwin(p)
		return statement{}, refused
	}
	return statement{}, unexpected(packet)
}

// answer is the handshake of the other side. admit may refuse a peer that matches in all else.
func (m *Mesh) answer(p *pipe, admit func(statement) *wire.Refuse) (statement, error) {
	hello, err := m.demand(p)
	if err != nil {
		return statement{}, err
	}
	mine := m.myHello()
	differs := wire.Compare(mine, hello)
	theirs := statement{}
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
	err = errors.Join(&refusal{Refuse: *differs}, p.Send(*differs))
	if differs.Code == wire.CodeSameKey {
		err = errors.Join(err, p.Send(wire.Announce{Member: m.link(theirs.ID).said()}))
	}
	return theirs, err
}

// unsealHello returns what the peer at the other end says of itself.
func (m *Mesh) unsealHello(p *pipe, hello wire.Hello) (statement, error) {
	s, err := unseal(m.format, hello.Member)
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
		case <-m.ctx.Done():
			return
		case now := <-tick.C:
			dismissed(m.lobby.overdue(now)...)
		}
	}
}

// limitHandshake resets the stream when the whole handshake takes too long, until the function that
// it returns is called.
func (m *Mesh) limitHandshake(p *pipe) (stop func()) {
	timer := time.AfterFunc(m.timing.Handshake, func() { reset(p) })
	return func() { timer.Stop() }
}

func unexpected(packet wire.Packet) *wire.Error {
	return &wire.Error{Reason: wire.Schema, Detail: fmt.Sprintf("%T at the wrong place", packet), Lost: true}
}

// hangUp ends a handshake that failed. A refusal of this side must still arrive, so its stream is not reset.
func hangUp(p *pipe, err error) {
	var refuse *refusal
	if errors.As(err, &refuse) && refuse.By == "" {
		p.Raw.Close() //nolint:errcheck // already broken
		return
	}
	reset(p)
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
	var refuse *refusal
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
		m.log.Debug("handshake broke off", zap.Stringer("peer", id), zap.Error(err))
	}
}
