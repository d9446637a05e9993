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

// readControl reads everything except bulk messages, from the stream that this peer opened.
func (s *session) readControl(stream *transport.Stream) {
	s.readLoop(stream, func(packet wire.Packet, bytes int) (bool, error) {
		return false, s.handleControl(packet, bytes)
	}, s.penalise)
}

// readBulk reads the stream that the neighbour opened.
func (s *session) readBulk(stream *transport.Stream) {
	mesh := s.link.mesh
	in := bulkReader{
		session: s, intake: intake{slots: mesh.intakeSlots, done: s.ctx.Done(), stall: mesh.host.Timing.Stall},
	}
	defer in.intake.release()
	stream.BeforeEstimate(in.intake.acquire)
	s.readLoop(stream, in.handle, in.refuse)
}

// readLoop passes each valid packet to handle, and each error that leaves the stream usable to invalid.
// Any other error, or one that they return, ends the session.
func (s *session) readLoop(
	stream *transport.Stream,
	handle func(wire.Packet, int) (requested bool, err error), invalid func(*wire.Error) error,
) {
	received := newMeter(&s.link.mesh.sendRate)
	for {
		packet, n, err := stream.Receive()
		requested := false
		if bad, ok := errors.AsType[*wire.Error](err); ok && !bad.Lost {
			err = invalid(bad)
		} else if err == nil {
			requested, err = handle(packet, n)
		}
		if err != nil {
			s.fail(err)
			return
		}
		if !requested {
			s.throttle(received, n)
		} else if !s.link.mesh.config.Fragments { // only the window bounds estimates, so their number is limited
			s.throttle(received, 0)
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

// bulkReader checks and acknowledges the bulk messages of one stream.
type bulkReader struct {
	session *session
	intake  intake
	last    uint64 // sequence number of the last accepted message
	started bool
}

// handle delivers and acknowledges a bulk message unless it is a replay, and reports whether it was requested. An
// acknowledgement requests the next estimate, as long as the reader of Events keeps up.
//
// A delta never replaces a queued estimate, because it cannot be decoded without its base. Nor does a large estimate:
// it waits unacknowledged, so that the sender replaces its successors instead of sending them.
func (in *bulkReader) handle(packet wire.Packet, bytes int) (requested bool, err error) {
	in.intake.received()
	defer in.intake.release()
	frame, _ := packet.(wire.Frame)
	seq, bulk := consensus.Bulk(frame.Message)
	if !bulk {
		return false, transport.Unexpected(packet)
	}
	if in.started && seq <= in.last {
		return false, in.refuse(&wire.Error{
			Reason: wire.Replay, Seq: seq, Detail: fmt.Sprintf("message %d came after %d", seq, in.last),
		})
	}
	in.last, in.started = seq, true
	s, event := in.session, in.session.inbound(frame, bytes)
	if e, estimate := frame.Message.(consensus.Estimate); estimate && frame.Replace && e.Base == 0 && bytes < windowBytes {
		requested = !s.deliverLatest(event)
	} else {
		requested = estimate || s.requests.take(frame.Message)
		s.deliver(event, true)
	}
	s.reply(wire.Ack{Seq: seq})
	return requested, nil
}

// refuse penalises an invalid message and sends a negative acknowledgement.
func (in *bulkReader) refuse(bad *wire.Error) error {
	in.intake.release()
	if err := in.session.penalise(bad); err != nil {
		return err
	}
	in.session.reply(wire.Ack{Seq: bad.Seq, Reason: bad.Reason})
	return nil
}

// deliver queues a message for the reader of Events, blocking while the queue has no room for it.
func (s *session) deliver(event Inbound, bulk bool) {
	slot := quota{peer: event.From, bulk: bulk}
	if !s.awaitUp() {
		return
	}
	if !bulk { // the neighbour's heartbeats are behind this message
		s.activity.Pause()
		defer s.activity.Resume()
	}
	if !s.link.mesh.queue.reserve(s.ctx, slot) {
		return
	}
	queue, weight := s.link.mesh.queue, slot.weight(event)
	if bulk && queue.bytes.Acquire(s.ctx, weight) != nil {
		queue.release(slot)
		return
	}
	if !s.link.ifUp(s, func() {
		queue.seal(latestEstimate(event.From))
		queue.putReserved(event, slot)
	}) {
		queue.bytes.Release(weight)
		queue.release(slot)
	}
}

// latestEstimate is the queue key of a neighbour's replaceable estimates.
type latestEstimate consensus.Peer

// deliverLatest queues an estimate, replacing an older one that is still queued.
func (s *session) deliverLatest(event Inbound) (replaced bool) {
	if !s.awaitUp() {
		return false
	}
	s.link.ifUp(s, func() {
		replaced = s.link.mesh.queue.replace(latestEstimate(event.From), func(waiting Event) Event {
			if old, ok := waiting.(Inbound); ok { // only the queue refers to it
				s.link.mesh.RecycleEstimate(old.Message.(consensus.Estimate))
			}
			return event
		})
		if replaced {
			s.link.mesh.staleReceived.Add(1)
		}
	})
	return replaced
}
