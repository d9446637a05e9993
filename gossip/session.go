package gossip

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// direction tells who opened a stream. Its opener sends estimates on it; everything else that it says goes
// over the other stream, so that nothing light waits behind a model.
type direction int

const (
	outbound direction = iota
	inbound
)

// session is one life of a link: it begins with the first stream, is up when both are open, and ends
// with either.
type session struct {
	link   *link
	theirs identity.Record // what the neighbour said of itself
	box    *outbox

	up, done chan struct{}
	pipes    [2]*transport.Stream // by direction; guarded by link.mu

	activity *transport.Activity // of both streams
	rtt      atomic.Int64
	pinged   atomic.Int64 // clock of the ping under way; 0: none

	replies chan wire.Packet // acknowledgements and pongs, for the writer of light packets
}

// waitingReplies is more than an honest neighbour asks for at a time; a reader that is ahead of the writer by
// more waits for it.
const waitingReplies = 16

func newSession(l *link, theirs identity.Record) *session {
	return &session{
		link: l, theirs: theirs, box: newOutbox(), up: make(chan struct{}), done: make(chan struct{}),
		replies: make(chan wire.Packet, waitingReplies), activity: transport.NewActivity(),
	}
}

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
		var unsendable *wire.Error
		if errors.As(err, &unsendable) {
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

// readLight reads everything but estimates, from the stream that this side opened.
func (s *session) readLight(p *transport.Stream) {
	received := newMeter(&s.link.mesh.pace)
	for {
		packet, n, err := p.Receive()
		s.hold(received, n)
		var bad *wire.Error
		if errors.As(err, &bad) && !bad.Lost {
			err = s.tolerate(bad)
		} else if err == nil {
			err = s.takeLight(packet, n)
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// takeLight handles one packet; an error ends the session.
func (s *session) takeLight(packet wire.Packet, bytes int) error {
	switch packet := packet.(type) {
	case wire.Ack:
		s.landed(packet.Seq, packet.Reason)
	case wire.Ping:
		s.reply(wire.Pong(packet))
	case wire.Pong:
		if sent := s.pinged.Swap(0); sent != 0 && uint64(sent) == packet.Nonce {
			s.rtt.Store(transport.Clock() - sent)
		}
	case wire.Bye:
		return goodbye(packet)
	case wire.Refuse:
		if packet.Code == wire.CodeSameKey {
			s.link.mesh.onDuplicate(admission.Duplicate{Other: packet.Text, By: s.link.called()})
			return nil
		}
		return &transport.Refusal{Refuse: packet, By: s.link.called()}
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

// inbound is the event of a message.
func (s *session) inbound(frame wire.Frame, bytes int) Inbound {
	return Inbound{From: s.link.peer, Message: frame.Message, Age: time.Duration(frame.Age), Bytes: bytes}
}

// errBanned ends the reading of a neighbour that is being expelled.
var errBanned = errors.New("banned for too many bad packets")

// tolerate counts a bad packet that was read to its end, unless it was one too many.
func (s *session) tolerate(bad *wire.Error) error {
	if s.link.mesh.admission.Penalise(s.link.id, bad) {
		return errBanned
	}
	return nil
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

// readEstimates reads the stream that the neighbour opened, until the session ends.
func (s *session) readEstimates(p *transport.Stream) {
	intake := intake{session: s}
	received := newMeter(&s.link.mesh.pace)
	for {
		packet, n, err := p.Receive()
		s.hold(received, n)
		var bad *wire.Error
		if errors.As(err, &bad) && !bad.Lost {
			err = intake.refuse(bad)
		} else if err == nil {
			err = intake.take(packet, n)
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// goodbye ends a session in which the neighbour said it.
type goodbye wire.Bye

func (g goodbye) Error() string { return "said goodbye: " + g.Text }

// fail ends the session for the reason behind err.
func (s *session) fail(err error) {
	var bad *wire.Error
	var bye goodbye
	var refuse *transport.Refusal
	switch {
	case errors.Is(err, errBanned): // it is told why, and then this ends
	case s.link.mesh.admission.Banned(s.link.id):
		s.link.end(s, DownBanned, "too many bad packets")
	case errors.As(err, &refuse):
		s.link.mesh.admission.ReportError(s.link.id, err)
		s.link.end(s, DownLost, err.Error())
	case errors.As(err, &bye):
		s.link.end(s, DownLeft, bye.Text)
	case errors.As(err, &bad):
		if !s.link.mesh.admission.Penalise(s.link.id, bad) {
			s.link.end(s, DownLost, bad.Error())
		}
	case transport.IsTimeout(err):
		silent := s.activity.Idle().Round(100 * time.Millisecond)
		s.link.end(s, DownSilent, fmt.Sprintf("no byte for %v", silent))
	case errors.Is(err, io.EOF):
		s.link.end(s, DownLost, "the neighbour closed the stream")
	default:
		s.link.end(s, DownLost, err.Error())
	}
}

// intake takes the estimates of one stream.
type intake struct {
	session *session
	last    uint64 // number of the last estimate
	any     bool
}

// take handles one packet; an error ends the session.
func (in *intake) take(packet wire.Packet, bytes int) error {
	frame, ok := packet.(wire.Frame)
	if !ok || !transport.HasParams(packet) {
		return transport.Unexpected(packet)
	}
	return in.estimate(in.session.inbound(frame, bytes), frame.Message.(consensus.Estimate), frame.Replace)
}

// estimate takes one estimate. One that builds on an earlier one never takes its place: that one was
// acknowledged, and without it this one means nothing.
func (in *intake) estimate(event Inbound, e consensus.Estimate, replace bool) error {
	seq := e.Seq
	if in.any && seq <= in.last {
		return in.refuse(&wire.Error{
			Reason: wire.Replay, Seq: seq, Detail: fmt.Sprintf("estimate %d came after %d", seq, in.last),
		})
	}
	in.last, in.any = seq, true
	if replace && e.Base == 0 {
		in.session.deliverLatest(event)
	} else {
		in.session.deliver(event, true)
	}
	in.session.reply(wire.Ack{Seq: seq})
	return nil
}

// refuse counts and answers a bad estimate.
func (in *intake) refuse(bad *wire.Error) error {
	if err := in.session.tolerate(bad); err != nil {
		return err
	}
	in.session.reply(wire.Ack{Seq: bad.Seq, Reason: bad.Reason})
	return nil
}

// deliver hands a message to the reader of events, in order, waiting for room.
func (s *session) deliver(event Inbound, estimate bool) {
	place := place{peer: event.From, estimate: estimate}
	if !s.awaitUp() || !s.link.mesh.queue.reserve(place) {
		return
	}
	queue := s.link.mesh.queue
	if !s.link.during(s, func() {
		queue.seal(latestEstimate(event.From))
		queue.putReserved(event, place)
	}) {
		queue.release(place)
	}
}

// latestEstimate is the key under which replaceable estimates of a neighbour replace each other.
type latestEstimate consensus.Peer

// deliverLatest hands an estimate to the reader of events in the place of an older one.
func (s *session) deliverLatest(event Inbound) {
	if !s.awaitUp() {
		return
	}
	s.link.during(s, func() {
		stale := s.link.mesh.queue.replace(latestEstimate(event.From), func(Event) Event { return event })
		if stale {
			s.link.mesh.staleReceived.Add(1)
		}
	})
}

// awaitUp blocks until the session is up; false means that it ended first.
func (s *session) awaitUp() bool {
	select {
	case <-s.up:
		return true
	case <-s.done:
		return false
	}
}
