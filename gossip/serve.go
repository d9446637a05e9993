package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// serve answers the streams of one protocol. Every protocol between peers goes through here: then gets
// only streams whose opener has passed the handshake and admit, which may refuse a peer of the run. Close
// waits for it. A protocol that moves models sets the pipe's up and down to the mesh's upload and download.
func (m *Mesh) serve(id protocol.ID, admit func(identity.Record) *wire.Refuse, then func(*transport.Stream, identity.Record)) {
	m.host.SetStreamHandler(id, func(stream network.Stream) {
		p := m.host.Wrap(stream)
		p.Restrict(m.longestHello)
		if !m.spends(p.Peer(), m.hellos) {
			p.Reset()
			return
		}
		if !m.host.Go(func() { m.receive(p, admit, then) }) {
			p.Reset()
		}
	})
}

func (m *Mesh) receive(p *transport.Stream, admit func(identity.Record) *wire.Refuse, then func(*transport.Stream, identity.Record)) {
	stop := p.ResetAfter(m.host.Timing.Handshake)
	theirs, err := m.answer(p, admit)
	stop()
	if err != nil {
		m.noteHandshake(p.Peer(), err)
		p.Close()
		return
	}
	p.Restrict(0)
	then(p, theirs)
}

// call opens a stream of a protocol that the other side serves, and passes its handshake before ctx ends.
func (m *Mesh) call(ctx context.Context, id peer.ID, to protocol.ID) (*transport.Stream, identity.Record, error) {
	stream, err := m.host.NewStream(network.WithNoDial(ctx, "who calls has dialled"), id, to)
	if err != nil {
		return nil, identity.Record{}, err
	}
	p := m.host.Wrap(stream)
	p.Restrict(m.longestHello)
	defer p.ResetAfter(m.host.Timing.Handshake)()
	defer context.AfterFunc(ctx, p.Reset)()
	theirs, err := m.greet(p)
	if err != nil {
		hangUp(p, err)
	}
	p.Restrict(0)
	return p, theirs, err
}

// onFrames serves a stream on which a neighbour sends its messages.
func (m *Mesh) onFrames(p *transport.Stream, theirs identity.Record) {
	l := m.link(p.Peer())
	if l == nil || !m.spends(p.Peer(), m.returns) || !m.queue.awaitRoom() {
		p.Reset()
		return
	}
	s := l.attach(inbound, p, theirs)
	if s == nil {
		p.Reset()
		return
	}
	transport.Signal(l.kick)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { s.writeLight(p) })
	s.readEstimates(p)
}

// onHello introduces the members to a peer that makes contact.
func (m *Mesh) onHello(p *transport.Stream, _ identity.Record) {
	defer p.ResetAfter(m.host.Timing.Handshake)()
	if err := m.introduce(p, consensus.Peer(p.Peer().String())); err != nil {
		m.noteHandshake(p.Peer(), err)
	}
	p.Close()
}

func (m *Mesh) admitContact(identity.Record) *wire.Refuse {
	select {
	case <-m.leaving:
		return &wire.Refuse{Code: wire.CodeLeaving, Text: "shutting down"}
	default:
		return nil
	}
}

func (m *Mesh) admitNeighbour(theirs identity.Record) *wire.Refuse {
	l := m.link(theirs.ID)
	if l == nil {
		return &wire.Refuse{Code: wire.CodeStranger, Text: "not a neighbour by my list of members yet"}
	}
	if refuse := l.outlived(theirs); refuse != nil {
		return refuse
	}
	return m.admitContact(theirs)
}

// Weights of bad packets in the score of their sender.
const (
	smallOffence = 1.0
	bigOffence   = 4.0 // the stream is lost
)

// offend counts a bad packet and bans its sender when there were too many; it tells whether it did.
func (m *Mesh) offend(id peer.ID, bad *wire.Error) bool {
	m.reject(id, bad.Reason, bad.Detail, 1)
	weight := smallOffence
	if bad.Lost {
		weight = bigOffence
	}
	banned, begun := m.offences.add(id, weight, time.Now())
	if begun == 0 {
		return banned
	}
	m.shutOut(id, begun, "too many bad packets, the last: "+bad.Error())
	return true
}

// expel ends the present session of a banned neighbour, once it has read why or shows no interest.
func (l *link) expel(why wire.Refuse) {
	l.mu.Lock()
	s := l.session
	l.mu.Unlock()
	if s == nil {
		return
	}
	patience := time.After(byePatience)
	select {
	case s.replies <- why:
		select {
		case <-s.done:
		case <-patience:
		}
	case <-s.done:
	case <-patience:
	}
	l.end(s, DownBanned, "too many bad packets")
}

// rejectedKey is the key under which refusals of one peer for one reason are gathered.
type rejectedKey struct {
	peer   peer.ID
	reason wire.Reason
}

// reject counts and reports what was refused for one reason.
func (m *Mesh) reject(id peer.ID, reason wire.Reason, detail string, count int) {
	m.counters.reject(reason, count)
	m.queue.replace(rejectedKey{id, reason}, func(waiting Event) Event {
		rejected := Rejected{Peer: consensus.Peer(id.String()), Reason: reason, Detail: detail, Count: count}
		if old, ok := waiting.(Rejected); ok {
			rejected.Count += old.Count
		}
		return rejected
	})
	m.host.Log.Info("rejected", zap.Stringer("peer", id), zap.String("reason", string(reason)), zap.String("detail", detail))
}
