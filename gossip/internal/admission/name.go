package admission

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// A hello holds the run's name and the shapes of the model, so a peer of an open run sends its hello only to peers that
// know the name. The responder sees that in the initiator's hello. The initiator checks a contact first, on a stream
// of its own:
//
//	initiator   proof
//	responder           proof, or refuse
//
// The proofs are those of a private run, with a key that derives from the name. They need no nonces: a proof is valid
// only from the peer that made it, and that peer has known the name.

// NameProtocol is the stream on which two peers compare their run names without revealing them.
const NameProtocol protocol.ID = "/starling/1/name"

// nameKey returns the key of the proofs on NameProtocol.
func (c *Controller) nameKey() *RunKey {
	return new(RunKey(sha256.Sum256([]byte("starling run name 1" + c.config.Hello.RunName))))
}

// CheckName returns nil if the local hello may be sent to a connected peer. A peer of an earlier release cannot prove
// the name. It passes if the user has named it, or once it has sent its own hello.
func (c *Controller) CheckName(ctx context.Context, id peer.ID, named bool) error {
	if c.Private() || c.Admitted(id) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.host.Timing.Handshake)
	defer cancel()
	stream, err := c.host.NewStream(network.WithNoDial(ctx, "the caller has dialled"), id, NameProtocol)
	if err == nil {
		s := c.host.Wrap(stream)
		defer s.Reset()
		defer context.AfterFunc(ctx, s.Reset)()
		err = c.exchangeNames(s)
	}
	if !errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) {
		return err
	}
	// Any host in the local network can pose as an earlier release. A genuine one discovers this peer too, and calls it.
	if !named && !c.Gater.Pending.await(ctx, id) {
		return errors.New("it has an earlier release and has not contacted this peer: upgrade it, or name it with --peer")
	}
	return nil
}

// exchangeNames runs NameProtocol as the initiator.
func (c *Controller) exchangeNames(s *transport.Stream) error {
	s.Restrict(minHelloLimit)
	key, t := c.nameKey(), transcript{initiator: c.host.ID(), responder: s.Peer()}
	if err := s.Send(wire.Proof{Code: key.proof(initiator, t)}); err != nil {
		return fmt.Errorf("prove the run name: %w", err)
	}
	proof, err := transport.Expect[wire.Proof](s)
	refusal, refused := errors.AsType[*transport.Refusal](err)
	if refused && refusal.Code == wire.CodeRun || err == nil && !key.verify(responder, t, proof) {
		return c.otherRun(s)
	}
	return err
}

// answerName compares the names as the responder, unless the peer is refused for another reason. It admits nobody.
func (c *Controller) answerName(s *transport.Stream, refusal *wire.Refuse) error {
	proof, err := transport.Expect[wire.Proof](s)
	if err != nil {
		return err
	}
	if err := c.refuse(s, refusal); err != nil {
		return err
	}
	key, t := c.nameKey(), transcript{initiator: s.Peer(), responder: c.host.ID()}
	if !key.verify(initiator, t, proof) {
		return c.refuseRun(s)
	}
	return s.Send(wire.Proof{Code: key.proof(responder, t)})
}

// serveName handles a stream of NameProtocol.
func (c *Controller) serveName(s *transport.Stream) {
	defer s.Close()
	defer s.ResetAfter(c.host.Timing.Handshake)()
	if err := c.answerName(s, c.checkKeyless(s.Peer())); err != nil {
		c.ReportError(s.Peer(), err)
	}
}

// refuseRun refuses a peer that does not know the run's name. Earlier releases print the text that it sends.
func (c *Controller) refuseRun(s *transport.Stream) error {
	_ = c.refuse(s, wire.NewRefuse(wire.CodeRun, "it trains a run of another name: %s", compareNames))
	return c.otherRun(s)
}

// otherRun returns the local report about a peer of another run. It holds the run's name, so it must not be sent.
func (c *Controller) otherRun(s *transport.Stream) error {
	return &transport.Refusal{Refuse: *wire.NewRefuse(wire.CodeRun, "the peer at %s does not train run %s: %s",
		transport.Location(s.Raw.Conn().RemoteMultiaddr()), c.config.Hello.RunName, compareNames)}
}

const compareNames = "give both the same run name, which each prints at start-up, or remove the address"
