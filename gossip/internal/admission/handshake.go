package admission

import (
	"errors"
	"fmt"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// greet is the handshake of the side that opened the stream: hello, hello back, verdict. It returns what
// the other one says of itself.
func (c *Controller) greet(p *transport.Stream) (identity.Record, error) {
	if err := c.prove(p); err != nil {
		return identity.Record{}, err
	}
	mine := c.Hello()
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
		said, err := c.unsealHello(p, theirs)
		if err == nil {
			c.admit(p.Peer())
		}
		return said, err
	case wire.Refuse:
		if packet.Code.Temporary() { // it is of this run all the same
			c.admit(p.Peer())
		}
		refused := &transport.Refusal{Refuse: packet, By: theirs.Name}
		refused.Proved = packet.Code == wire.CodeSameKey && c.hasTwin(p)
		return identity.Record{}, refused
	}
	return identity.Record{}, transport.Unexpected(packet)
}

// answer is the handshake of the other side. admit may refuse a peer that matches in all else.
func (c *Controller) answer(p *transport.Stream, filter Filter) (identity.Record, error) {
	hello, err := c.demand(p)
	if err != nil {
		return identity.Record{}, err
	}
	mine := c.Hello()
	differs := wire.Compare(mine, hello)
	var theirs identity.Record
	var evidence []byte
	if differs == nil {
		if theirs, err = c.unsealHello(p, hello); err != nil {
			return theirs, err
		}
		c.admit(p.Peer())
		differs, evidence = c.accept(filter, theirs)
	}
	if err := p.Send(mine); err != nil {
		return theirs, fmt.Errorf("answer hello: %w", err)
	}
	if differs == nil {
		return theirs, p.Send(wire.Welcome{})
	}
	err = errors.Join(&transport.Refusal{Refuse: *differs}, p.Send(*differs))
	if differs.Code == wire.CodeSameKey {
		err = errors.Join(err, p.Send(wire.Announce{Member: evidence}))
	}
	return theirs, err
}

// unsealHello returns what the peer at the other end says of itself.
func (c *Controller) unsealHello(p *transport.Stream, hello wire.Hello) (identity.Record, error) {
	s, err := identity.Open(c.host.Format, hello.Member)
	if err == nil && s.ID != p.Raw.Conn().RemotePeer() {
		err = &wire.Error{Reason: wire.Token, Detail: "a hello in the name of " + string(s.Peer), Lost: true}
	}
	s.Habits, s.Via, s.Verified = hello.Habits, p.Raw.Conn().RemoteMultiaddr(), true
	return s, err
}

// leastHello is the body of a hello that is always read, so that a difference of models can be explained.
const leastHello = 64 << 10

// hangUp ends a handshake that failed. A refusal of this side must still arrive, so its stream is not reset.
func hangUp(p *transport.Stream, err error) {
	if refuse, ok := errors.AsType[*transport.Refusal](err); ok && refuse.By == "" {
		p.Close()
		return
	}
	p.Reset()
}

func (c *Controller) Hello() wire.Hello {
	hello := c.config.Hello
	hello.Version, hello.Member = wire.Version, c.config.Signer.Latest().Signed
	hello.Epoch = c.Epoch.Load()
	return hello
}

// accept applies the filter, if any, and refuses all streams during shutdown.
func (c *Controller) accept(filter Filter, theirs identity.Record) (*wire.Refuse, []byte) {
	if filter != nil {
		if refuse, evidence := filter(theirs); refuse != nil {
			return refuse, evidence
		}
	}
	select {
	case <-c.config.Leaving:
		return &wire.Refuse{Code: wire.CodeLeaving, Text: "shutting down"}, nil
	default:
		return nil, nil
	}
}
