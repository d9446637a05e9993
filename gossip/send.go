package gossip

import (
	"errors"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// writeEstimates sends the estimates of the outbox until the session ends.
func (s *session) writeEstimates(p *transport.Stream) {
	sent := newMeter(&s.link.mesh.pace)
	for {
		select {
		case <-s.done:
			return
		case <-s.box.estimates.ready:
		}
		if err := s.flush(p, s.box.takeEstimate, sent); err != nil {
			s.fail(err)
			return
		}
	}
}

// writeLight sends everything else, and heartbeats, until the session ends.
func (s *session) writeLight(p *transport.Stream) {
	sent := newMeter(&s.link.mesh.pace)
	heartbeat := time.NewTicker(s.link.mesh.host.Timing.Heartbeat)
	defer heartbeat.Stop()
	for {
		var err error
		select {
		case <-s.done:
			return
		case <-s.link.mesh.leaving:
			if s.flush(p, s.box.takeMessage, sent) == nil {
				s.awaitEstimates(p)
				s.sayBye(p)
			}
			return
		case <-heartbeat.C:
			err = s.ping(p)
		case reply := <-s.replies:
			err = p.Send(reply)
		case <-s.box.messages.ready:
			err = s.flush(p, s.box.takeMessage, sent)
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// reply hands an answer to the writer of light packets.
func (s *session) reply(packet wire.Packet) {
	select {
	case s.replies <- packet:
	case <-s.done:
	}
}

func (s *session) flush(p *transport.Stream, take func() (letter, bool), sent *meter) error {
	for {
		l, ok := take()
		if !ok {
			return nil
		}
		n, err := p.SendSized(l.frame())
		sent.send(n, time.Now())
		if unsendable, ok := errors.AsType[*wire.Error](err); ok {
			s.undeliverable(l, unsendable)
			continue
		}
		if err != nil {
			return err
		}
	}
}

// undeliverable is a message that breaks a limit here, before a byte of it was written.
func (s *session) undeliverable(l letter, err *wire.Error) {
	s.link.mesh.admission.Reject(s.link.id, err.Reason, "cannot send: "+err.Detail, 1)
	if l.estimate() {
		s.landed(l.seq, err.Reason)
	}
}

// landed reports the fate of an estimate in flight.
func (s *session) landed(seq uint64, reason wire.Reason) {
	s.link.during(s, func() {
		l, ok := s.box.landed(seq)
		if !ok {
			return
		}
		to, queue := s.link.peer, s.link.mesh.queue
		if reason != "" {
			queue.put(Undelivered{To: to, Seq: seq, Reason: Refused})
			return
		}
		size := s.link.mesh.host.Format.SizeOf(l.message.(consensus.Estimate))
		queue.put(Delivered{To: to, Seq: seq, Bytes: size, Took: time.Since(l.queued)})
	})
}

func (s *session) ping(p *transport.Stream) error {
	now := transport.Clock()
	s.pinged.CompareAndSwap(0, now)
	return p.Send(wire.Ping{Nonce: uint64(s.pinged.Load())})
}

// byePatience is how long a goodbye may hold up Close.
const byePatience = 500 * time.Millisecond

// awaitEstimates lets what was sent before a goodbye arrive: the goodbye would pass it.
func (s *session) awaitEstimates(p *transport.Stream) {
	patience := time.After(byePatience / 2)
	for !s.box.empty() {
		select {
		case <-s.done:
			return
		case <-patience:
			return
		case reply := <-s.replies:
			if p.Send(reply) != nil {
				return
			}
		case <-time.After(time.Millisecond):
		}
	}
}

func (s *session) sayBye(p *transport.Stream) {
	p.SetWriteTimeout(byePatience)
	if p.Send(wire.Bye{Text: "leaving"}) != nil {
		return
	}
	select { // the neighbour ends the session once it has read it
	case <-s.done:
	case <-time.After(byePatience):
	}
}
