package gossip

import (
	"errors"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// writeBulk sends the bulk messages of the outbox until the session ends.
func (s *session) writeBulk(stream *transport.Stream) {
	sent := newMeter(&s.link.mesh.sendRate)
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.outbox.bulk.ready:
		}
		if err := s.flush(stream, s.outbox.takeBulk, sent); err != nil {
			s.fail(err)
			return
		}
	}
}

// writeControl sends all other messages, replies and heartbeats until the session ends.
func (s *session) writeControl(stream *transport.Stream) {
	sent := newMeter(&s.link.mesh.sendRate)
	host := s.link.mesh.host
	heartbeat := time.NewTimer(host.UntilTick(host.Timing.Heartbeat))
	defer heartbeat.Stop()
	var pinged time.Time
	for {
		var err error
		select {
		case <-s.ctx.Done():
			return
		case <-s.link.mesh.leaving:
			if s.flush(stream, s.outbox.takeMessage, sent) == nil {
				s.awaitAcks(stream)
				s.sendBye(stream)
			}
			return
		case <-heartbeat.C:
			heartbeat.Reset(host.UntilTick(host.Timing.Heartbeat))
			pinged, err = time.Now(), s.ping(stream)
		case reply := <-s.replies:
			// A pong shows that this peer is alive, so it pings only to measure the round trip or if the next ping is late.
			if _, pong := reply.(wire.Pong); pong && time.Since(pinged) < 4*host.Timing.Heartbeat {
				heartbeat.Reset(host.Timing.Heartbeat * 11 / 10)
			}
			err = stream.Send(reply)
		case <-s.outbox.messages.ready:
			err = s.flush(stream, s.outbox.takeMessage, sent)
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// reply queues a packet for writeControl.
func (s *session) reply(packet wire.Packet) {
	select {
	case s.replies <- packet:
	case <-s.ctx.Done():
	}
}

func (s *session) flush(stream *transport.Stream, take func() (outgoing, bool), sent *meter) error {
	for {
		out, ok := take()
		if !ok {
			return nil
		}
		s.requests.add(out.message)
		n, err := stream.SendSized(out.frame())
		sent.send(n, time.Now())
		if f, ok := out.message.(consensus.Fragment); ok && s.link.mesh.config.ReuseSent {
			s.link.mesh.Recycle(f.Data)
		}
		if unsendable, ok := errors.AsType[*wire.Error](err); ok {
			s.onEncodeError(out, unsendable)
			continue
		}
		if err != nil {
			return err
		}
	}
}

// onEncodeError reports a message that could not be encoded. Nothing was written, so the stream stays usable.
func (s *session) onEncodeError(out outgoing, err *wire.Error) {
	s.link.mesh.admission.Reject(s.link.id, err.Reason, "cannot send: "+err.Detail, 1)
	if out.bulk {
		s.onAck(out.seq, err.Reason)
	}
}

// onAck emits Delivered for an in-flight message, or Undelivered if reason is set.
func (s *session) onAck(seq uint64, reason wire.Reason) {
	s.link.ifUp(s, func() {
		out, ok := s.outbox.ack(seq)
		if !ok {
			return
		}
		to, queue := s.link.peer, s.link.mesh.queue
		if reason != "" {
			queue.put(Undelivered{To: to, Seq: seq, Reason: Refused})
			return
		}
		queue.put(Delivered{To: to, Seq: seq, Bytes: out.bytes, Took: time.Since(out.queued)})
	})
}

func (s *session) ping(stream *transport.Stream) error {
	now := transport.Clock()
	s.pingSent.CompareAndSwap(0, now)
	return stream.Send(wire.Ping{Nonce: uint64(s.pingSent.Load())})
}

// byeTimeout bounds how long a goodbye delays Close.
const byeTimeout = 500 * time.Millisecond

// awaitAcks waits briefly for outstanding acknowledgements, because a goodbye would overtake bulk messages.
func (s *session) awaitAcks(stream *transport.Stream) {
	timeout := time.After(byeTimeout / 2)
	for !s.outbox.empty() {
		select {
		case <-s.ctx.Done():
			return
		case <-timeout:
			return
		case reply := <-s.replies:
			if stream.Send(reply) != nil {
				return
			}
		case <-time.After(time.Millisecond):
		}
	}
}

func (s *session) sendBye(stream *transport.Stream) {
	stream.SetWriteTimeout(byeTimeout)
	if stream.Send(wire.Bye{Text: "leaving"}) == nil {
		s.sleep(byeTimeout) // the neighbour ends the session when it reads the goodbye
	}
}
