package gossip

import (
	"errors"
	"fmt"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// readControl reads everything except estimates, from the stream that this peer opened.
func (s *session) readControl(stream *transport.Stream) {
	s.readLoop(stream, s.handleControl, s.penalise)
}

// readEstimates reads the stream that the neighbour opened.
func (s *session) readEstimates(stream *transport.Stream) {
	in := estimateReader{session: s}
	s.readLoop(stream, in.handle, in.refuse)
}

// readLoop passes each valid packet to handle, and each error that leaves the stream usable to invalid.
// Any other error, or one that they return, ends the session.
func (s *session) readLoop(
	stream *transport.Stream, handle func(wire.Packet, int) error, invalid func(*wire.Error) error,
) {
	received := newMeter(&s.link.mesh.sendRate)
	for {
		packet, n, err := stream.Receive()
		s.throttle(received, n)
		if bad, ok := errors.AsType[*wire.Error](err); ok && !bad.Lost {
			err = invalid(bad)
		} else if err == nil {
			err = handle(packet, n)
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// handleControl handles one packet; an error ends the session.
func (s *session) handleControl(packet wire.Packet, bytes int) error {
	switch packet := packet.(type) {
	case wire.Ack:
		s.onAck(packet.Seq, packet.Reason)
	case wire.Ping:
		s.reply(wire.Pong(packet))
	case wire.Pong:
		if sent := s.pingSent.Swap(0); sent != 0 && uint64(sent) == packet.Nonce {
			s.rtt.Store(transport.Clock() - sent)
		}
	case wire.Bye:
		return goodbye(packet)
	case wire.Refuse:
		if packet.Code == wire.CodeSameKey {
			s.link.mesh.onDuplicate(admission.Duplicate{Other: packet.Text, By: s.remote.Name})
			return nil
		}
		return &transport.Refusal{Refuse: packet, By: s.remote.Name}
	case wire.Frame:
		if transport.HasParams(packet) {
			return transport.Unexpected(packet)
		}
		s.deliver(s.inbound(packet, bytes), false)
	default:
		return transport.Unexpected(packet)
	}
	return nil
}

// inbound returns the event for a received frame.
func (s *session) inbound(frame wire.Frame, bytes int) Inbound {
	return Inbound{From: s.link.peer, Message: frame.Message, Age: time.Duration(frame.Age), Bytes: bytes}
}

// errBanned stops the read loop of a banned neighbour.
var errBanned = errors.New("banned for too many bad packets")

// penalise reports an invalid packet and returns errBanned if the neighbour is now banned.
func (s *session) penalise(bad *wire.Error) error {
	if s.link.mesh.admission.Penalise(s.link.id, bad) {
		return errBanned
	}
	return nil
}

// estimateReader checks and acknowledges the estimates of one stream.
type estimateReader struct {
	session *session
	last    uint64 // sequence number of the last accepted estimate
	started bool
}

// handle delivers and acknowledges an estimate unless it is a replay. A delta never replaces a queued estimate,
// because it cannot be decoded without its base.
func (in *estimateReader) handle(packet wire.Packet, bytes int) error {
	frame, _ := packet.(wire.Frame)
	e, ok := frame.Message.(consensus.Estimate)
	if !ok {
		return transport.Unexpected(packet)
	}
	event, seq := in.session.inbound(frame, bytes), e.Seq
	if in.started && seq <= in.last {
		return in.refuse(&wire.Error{
			Reason: wire.Replay, Seq: seq, Detail: fmt.Sprintf("estimate %d came after %d", seq, in.last),
		})
	}
	in.last, in.started = seq, true
	if frame.Replace && e.Base == 0 {
		in.session.deliverLatest(event)
	} else {
		in.session.deliver(event, true)
	}
	in.session.reply(wire.Ack{Seq: seq})
	return nil
}

// refuse penalises an invalid estimate and sends a negative acknowledgement.
func (in *estimateReader) refuse(bad *wire.Error) error {
	if err := in.session.penalise(bad); err != nil {
		return err
	}
	in.session.reply(wire.Ack{Seq: bad.Seq, Reason: bad.Reason})
	return nil
}

// deliver queues a message for the reader of Events, blocking while the neighbour's quota is exhausted.
func (s *session) deliver(event Inbound, estimate bool) {
	slot := quota{peer: event.From, estimate: estimate}
	if !s.awaitUp() || !s.link.mesh.queue.reserve(slot) {
		return
	}
	queue := s.link.mesh.queue
	if !s.link.ifUp(s, func() {
		queue.seal(latestEstimate(event.From))
		queue.putReserved(event, slot)
	}) {
		queue.release(slot)
	}
}

// latestEstimate is the queue key of a neighbour's replaceable estimates.
type latestEstimate consensus.Peer

// deliverLatest queues an estimate, replacing an older one that is still queued.
func (s *session) deliverLatest(event Inbound) {
	if !s.awaitUp() {
		return
	}
	s.link.ifUp(s, func() {
		stale := s.link.mesh.queue.replace(latestEstimate(event.From), func(Event) Event { return event })
		if stale {
			s.link.mesh.staleReceived.Add(1)
		}
	})
}
