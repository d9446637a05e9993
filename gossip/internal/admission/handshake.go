package admission

import (
	"errors"
	"fmt"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// initiate runs the handshake on an outbound stream: it sends a hello, then reads the peer's hello and its Welcome
// or Refuse. It returns the peer's record.
func (c *Controller) initiate(s *transport.Stream) (identity.Record, error) {
	if err := c.authenticateOutbound(s); err != nil {
		return identity.Record{}, err
	}
	local := c.Hello()
	if err := s.Send(local); err != nil {
		return identity.Record{}, fmt.Errorf("send hello: %w", err)
	}
	remote, err := transport.Expect[wire.Hello](s)
	if err != nil {
		return identity.Record{}, err
	}
	if differs := wire.Compare(local, remote); differs != nil {
		return identity.Record{}, &transport.Refusal{Refuse: *differs}
	}
	packet, _, err := s.Receive()
	if err != nil {
		return identity.Record{}, fmt.Errorf("read answer to hello: %w", err)
	}
	switch packet := packet.(type) {
	case wire.Welcome:
		rec, err := c.openHello(s, remote)
		if err == nil {
			c.admit(s.Peer())
		}
		return rec, err
	case wire.Refuse:
		if packet.Code.Temporary() { // the peer still belongs to this run
			c.admit(s.Peer())
		}
		refused := &transport.Refusal{Refuse: packet, By: remote.Name}
		refused.Proved = packet.Code == wire.CodeSameKey && c.readDuplicateEvidence(s)
		return identity.Record{}, refused
	}
	return identity.Record{}, transport.Unexpected(packet)
}

// errBanned ends the handshake of a banned peer, whose connection stays open until it has been sent the reason.
var errBanned = errors.New("the peer is banned")

// respond runs the handshake on an inbound stream and returns the peer's record.
func (c *Controller) respond(s *transport.Stream, filter Filter) (identity.Record, error) {
	hello, err := c.authenticateInbound(s)
	if err != nil {
		return identity.Record{}, err
	}
	if c.Banned(s.Peer()) {
		return identity.Record{}, errBanned
	}
	local := c.Hello()
	differs := wire.Compare(local, hello)
	if c.config.Key == nil && hello.RunName != local.RunName { // the name is empty in a hello of another version
		if differs.Code == wire.CodeRun {
			return identity.Record{}, c.refuseRun(s)
		}
		local = wire.Hello{Software: local.Software, Name: local.Name} // enough to say which agent needs an upgrade
	}
	var remote identity.Record
	var evidence []byte
	if differs == nil {
		if remote, err = c.openHello(s, hello); err != nil {
			return remote, err
		}
		c.admit(s.Peer())
		differs, evidence = c.accept(filter, remote)
	}
	if err := s.Send(local); err != nil {
		return remote, fmt.Errorf("answer hello: %w", err)
	}
	if differs == nil {
		return remote, s.Send(wire.Welcome{})
	}
	err = errors.Join(&transport.Refusal{Refuse: *differs}, s.Send(*differs))
	if differs.Code == wire.CodeSameKey {
		err = errors.Join(err, s.Send(wire.Announce{Member: evidence}))
	}
	return remote, err
}

// openHello verifies that the record in a hello belongs to the stream's peer, and returns it.
func (c *Controller) openHello(s *transport.Stream, hello wire.Hello) (identity.Record, error) {
	r, err := identity.Open(c.host.Format, hello.Member)
	if err == nil && r.ID != s.Peer() {
		err = &wire.Error{Reason: wire.Token, Detail: "the hello carries the record of " + string(r.Peer), Lost: true}
	}
	r.AdvisorySettings, r.Via, r.Verified = hello.Habits, s.Raw.Conn().RemoteMultiaddr(), true
	return r, err
}

// minHelloLimit is the hello size that is accepted even if the local hello is small, so that a model mismatch can
// be explained.
const minHelloLimit = 64 << 10

// abort ends a failed handshake. After a local refusal it closes the stream, because a reset could discard the
// reason.
func abort(s *transport.Stream, err error) {
	if refuse, ok := errors.AsType[*transport.Refusal](err); ok && refuse.By == "" {
		s.Close()
		return
	}
	s.Reset()
}

// Hello returns the hello that this peer currently sends.
func (c *Controller) Hello() wire.Hello {
	hello := c.config.Hello
	hello.Version, hello.Member = wire.Version, c.config.Signer.Latest().Signed
	hello.Epoch = c.Epoch.Load()
	return hello
}

// accept applies the filter, if any, and refuses all streams during shutdown.
func (c *Controller) accept(filter Filter, remote identity.Record) (*wire.Refuse, []byte) {
	if filter != nil {
		if refuse, evidence := filter(remote); refuse != nil {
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
