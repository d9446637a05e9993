package transport

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/wire"
)

// Stream carries packets in both directions, with a deadline on every read and write, and counts their bytes.
// One goroutine may receive while another sends.
type Stream struct {
	Raw network.Stream

	host     *Host
	reader   *wire.Reader
	writer   *wire.Writer
	activity *Activity
	up, down *bandwidth // nil: unlimited
	throttle *Throttle  // nil: none

	idleTimeout, writeTimeout time.Duration
	readUntil, writeUntil     int64 // deadlines set on Raw, as Clock values; 0 forces an update
}

// Wrap returns a packet stream whose timeouts are both Timing.Handshake.
func (h *Host) Wrap(raw network.Stream) *Stream {
	p := &Stream{Raw: raw, host: h, activity: NewActivity()}
	p.idleTimeout, p.writeTimeout = h.Timing.Handshake, h.Timing.Handshake
	p.reader = wire.NewReader((*pipeReader)(p), h.Format)
	p.writer = wire.NewWriter((*pipeWriter)(p), h.Format)
	return p
}

// SetIdleTimeout sets how long after the last received byte Receive fails.
func (p *Stream) SetIdleTimeout(d time.Duration) { p.idleTimeout, p.readUntil = d, 0 }

// SetWriteTimeout sets how long one write to the network may take.
func (p *Stream) SetWriteTimeout(d time.Duration) { p.writeTimeout, p.writeUntil = d, 0 }

// SetActivity replaces the stream's Activity. Streams that share one time out only when all of them are idle.
func (p *Stream) SetActivity(a *Activity) { p.activity = a }

// Touch restarts the idle timeout.
func (p *Stream) Touch() { p.activity.lastRead.Store(Clock()) }

// LimitUpload applies the host's upload limit. Call it on every stream that sends parameters.
func (p *Stream) LimitUpload() { p.up = p.host.upload }

// LimitDownload applies the host's download limit. Call it on every stream that receives parameters.
func (p *Stream) LimitDownload() { p.down = p.host.download }

// Restrict limits what Receive accepts during a handshake; see wire.Reader.Restrict. 0 lifts the restriction.
func (p *Stream) Restrict(maxBody int) { p.reader.Restrict(maxBody) }

// Peer is who is at the other end.
func (p *Stream) Peer() peer.ID { return p.Raw.Conn().RemotePeer() }

// Receive returns the next packet and counts it.
func (p *Stream) Receive() (wire.Packet, int, error) {
	packet, n, err := p.reader.Next()
	if err != nil {
		p.host.Received.Control.Add(int64(n))
		return nil, n, err
	}
	p.host.Received.add(packet, n)
	p.activity.Received.Add(int64(n))
	return packet, n, nil
}

// Expect receives the next packet, which must be a P. A wire.Refuse is returned as a *Refusal error.
func Expect[P wire.Packet](p *Stream) (P, error) {
	var zero P
	packet, _, err := p.Receive()
	if err != nil {
		return zero, fmt.Errorf("read the handshake: %w", err)
	}
	switch packet := packet.(type) {
	case wire.Refuse:
		return zero, &Refusal{Refuse: packet, By: p.Peer().String()}
	case P:
		return packet, nil
	}
	return zero, Unexpected(packet)
}

// Send sends a packet and counts it.
func (p *Stream) Send(packet wire.Packet) error {
	_, err := p.SendSized(packet)
	return err
}

// SendSized is write that tells how long the packet was.
func (p *Stream) SendSized(packet wire.Packet) (int, error) {
	n, err := p.writer.Write(packet)
	p.host.Sent.add(packet, n)
	p.activity.Sent.Add(int64(n))
	return n, err
}

// Close ends the stream. Unlike Reset, it lets the packets already sent arrive.
func (p *Stream) Close() {
	p.Raw.Close() //nolint:errcheck // fails only if the stream is already broken
}

// Reset aborts the stream in both directions.
func (p *Stream) Reset() {
	if err := p.Raw.Reset(); err != nil && !errors.Is(err, network.ErrReset) {
		p.Close()
	}
}

// ResetAfter resets the stream after d, unless stop is called first.
func (p *Stream) ResetAfter(d time.Duration) (stop func() bool) {
	return time.AfterFunc(d, p.Reset).Stop
}
