package admission

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Of a private run nothing is said before both sides have proved that they hold its key:
//
//	opener     challenge                        proof, hello
//	answerer             challenge, proof                     hello, welcome
//
// In a run without a key the hello comes first.

// prove is the opener's part of it. It tells why the two may not speak, here and there.
func (c *Controller) prove(p *transport.Stream) error {
	key, them := c.config.Key, p.Peer()
	if key == nil {
		return c.dismiss(p, c.turnedAway(them))
	}
	r := rite{opener: c.host.ID(), answerer: them, asked: nonce()}
	if err := p.Send(wire.Challenge{Nonce: r.asked}); err != nil {
		return fmt.Errorf("ask for a proof: %w", err)
	}
	challenge, err := transport.Expect[wire.Challenge](p)
	if err != nil {
		return err
	}
	r.replied = challenge.Nonce
	proof, err := transport.Expect[wire.Proof](p)
	if err != nil {
		return err
	}
	if !key.proved(answerer, r, proof) {
		return c.dismiss(p, c.otherKey(p))
	}
	if err := c.dismiss(p, c.turnedAway(them)); err != nil {
		return err
	}
	return p.Send(wire.Proof{Code: key.proof(opener, r)})
}

// demand is the answerer's part, up to the hello.
func (c *Controller) demand(p *transport.Stream) (wire.Hello, error) {
	key, them := c.config.Key, p.Peer()
	first, err := transport.Expect[wire.Packet](p)
	if err != nil {
		return wire.Hello{}, err
	}
	hello, open := first.(wire.Hello)
	challenge, private := first.(wire.Challenge)
	switch {
	case !open && !private:
		return hello, transport.Unexpected(first)
	case open && key != nil:
		return hello, c.dismiss(p, keyless(them))
	case private && key == nil:
		return hello, c.dismiss(p, keyless(c.host.ID()))
	case open:
		return hello, c.dismiss(p, c.turnedAway(them))
	}
	r := rite{opener: them, answerer: c.host.ID(), asked: challenge.Nonce, replied: nonce()}
	if err := p.Send(wire.Challenge{Nonce: r.replied}); err != nil {
		return hello, fmt.Errorf("ask for a proof: %w", err)
	}
	if err := p.Send(wire.Proof{Code: key.proof(answerer, r)}); err != nil {
		return hello, fmt.Errorf("prove the run key: %w", err)
	}
	proof, err := transport.Expect[wire.Proof](p)
	if err != nil {
		return hello, err
	}
	if !key.proved(opener, r, proof) {
		return hello, c.dismiss(p, c.otherKey(p))
	}
	if err := c.dismiss(p, c.turnedAway(them)); err != nil {
		return hello, err
	}
	return transport.Expect[wire.Hello](p)
}

func (c *Controller) otherKey(p *transport.Stream) *wire.Refuse {
	return wire.NewRefuse(wire.CodeKey,
		"%s and %s have different run keys: copy the file of access.key_file from one to the other", p.Peer(), c.host.ID())
}

func keyless(id peer.ID) *wire.Refuse {
	return wire.NewRefuse(wire.CodeKey, "the run has a key and %s has none: set access.key_file there", id)
}

// dismiss tells the other side why it is refused, if it is.
func (c *Controller) dismiss(p *transport.Stream, why *wire.Refuse) error {
	if why == nil {
		return nil
	}
	if err := p.Send(*why); err != nil {
		c.host.Log.Debug("a refusal was not told", zap.Stringer("peer", p.Peer()), zap.Error(err))
	}
	return &transport.Refusal{Refuse: *why}
}

// turnedAway is the refusal of a peer that the list does not name. The name of this peer is told to those
// alone who have proved that they hold the run's key.
func (c *Controller) turnedAway(id peer.ID) *wire.Refuse {
	if c.Permits(id) {
		return nil
	}
	self := c.host.ID().String()
	if c.config.Key != nil {
		self = c.config.Hello.Name
	}
	return wire.NewRefuse(wire.CodeAllow, "%s is not in the allow list of %s: add it to access.allow there", id, self)
}
