package gossip

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/wire"
)

// clock is the process's monotonic time in nanoseconds, which fits an atomic.
func clock() int64 { return int64(time.Since(started)) }

var started = time.Now()

// pipe is one stream with packets in both directions, deadlines on every read and write, and byte
// counts. One goroutine may read and one may write.
type pipe struct {
	Raw   network.Stream
	reader   *wire.Reader
	writer   *wire.Writer
	counters *counters

	// patience is how long all pipes of a session together may stay silent, stall how long one write
	// may take. heard is when a byte came last.
	patience, stall time.Duration
	heard           *atomic.Int64
	session         *session // nil during the handshake

	// ctx is the mesh's; up and down limit what is written and read here, nil when that is light.
	ctx      context.Context
	up, down *bandwidth

	readUntil, writeUntil int64 // deadlines set on the stream
}

func (m *Mesh) newPipe(stream network.Stream) *pipe {
	p := &pipe{
		Raw:   stream,
		counters: &m.counters,
		patience: m.timing.Handshake,
		stall:    m.timing.Handshake,
		heard:    &atomic.Int64{},
		ctx:      m.ctx,
	}
	p.heard.Store(clock())
	p.reader = wire.NewReader((*pipeReader)(p), m.format)
	p.reader.Restrict(m.longestHello)
	p.writer = wire.NewWriter((*pipeWriter)(p), m.format)
	return p
}

// Peer is who is at the other end.
func (p *pipe) Peer() peer.ID { return p.Raw.Conn().RemotePeer() }

// join makes the pipe one of the two of a session.
func (p *pipe) join(s *session, t Timing) {
	p.session, p.heard = s, &s.heard
	p.patience, p.stall = t.DeadAfter, t.Stall
	p.readUntil, p.writeUntil = 0, 0
}

// Receive returns the next packet and counts it.
func (p *pipe) Receive() (wire.Packet, int, error) {
	packet, n, err := p.reader.Next()
	if err != nil {
		p.counters.receivedControl.Add(int64(n))
		return nil, n, err
	}
	p.counters.count(packet, false, n)
	if p.session != nil {
		p.session.received.Add(int64(n))
	}
	return packet, n, nil
}

// Send sends a packet and counts it.
func (p *pipe) Send(packet wire.Packet) error {
	_, err := p.SendSized(packet)
	return err
}

// SendSized is write that tells how long the packet was.
func (p *pipe) SendSized(packet wire.Packet) (int, error) {
	n, err := p.writer.Write(packet)
	p.counters.count(packet, true, n)
	if p.session != nil {
		p.session.sent.Add(int64(n))
	}
	return n, err
}

// timerSlack is by how much a deadline may pass too early: QUIC rounds it.
const timerSlack = time.Millisecond

// pipeReader reads until nothing has been heard for the pipe's patience.
type pipeReader pipe

func (p *pipeReader) Read(b []byte) (int, error) {
	b = b[:p.down.next(len(b))]
	for {
		heard := p.heard.Load()
		// The deadline is moved only when a quarter of it has passed: it costs a timer.
		if until := heard + int64(p.patience); until > p.readUntil+int64(p.patience)/4 || p.readUntil == 0 {
			p.readUntil = until
			if err := p.Raw.SetReadDeadline(deadline(until)); err != nil {
				return 0, err
			}
		}
		n, err := p.Raw.Read(b)
		if n > 0 {
			p.heard.Store(clock())
			return n, p.down.wait(p.ctx, n)
		}
		// A connection that died of silence says so with a timeout too, and says it again at once.
		now, slack := clock(), int64(timerSlack)
		if !isTimeout(err) || now < p.readUntil-slack || now-p.heard.Load() >= int64(p.patience)-slack {
			return n, err
		}
		p.readUntil = 0 // heard on the other pipe: go on
	}
}

// pipeWriter writes with a deadline that starts anew with every write.
type pipeWriter pipe

func (p *pipeWriter) Write(b []byte) (int, error) {
	if p.session != nil {
		if rate := p.session.link.mesh.rate.Load(); rate > 0 {
			return p.dawdle(b, int(rate))
		}
	}
	written := 0
	for {
		piece := p.up.next(len(b) - written)
		if err := p.up.wait(p.ctx, piece); err != nil {
			return written, err
		}
		n, err := p.writeAll(b[written : written+piece])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

func (p *pipeWriter) writeAll(b []byte) (int, error) {
	if until := clock() + int64(p.stall); until > p.writeUntil+int64(p.stall)/4 || p.writeUntil == 0 {
		p.writeUntil = until
		if err := p.Raw.SetWriteDeadline(deadline(until)); err != nil {
			return 0, err
		}
	}
	return p.Raw.Write(b)
}

func deadline(at int64) time.Time { return time.Now().Add(time.Duration(at - clock())) }
