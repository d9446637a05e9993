package transport

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/quic-go/quic-go"

	"github.com/starling-ml/starling/wire"
)

// Stream carries packets in both directions, with a deadline on every read and write, and counts their bytes.
// One goroutine may receive while another sends.
type Stream struct {
	Raw network.Stream

	host         *Host
	socket       *batchSocket // of the connection on which the stream began; nil for QUIC
	queued       queuedPath
	reader       *wire.Reader
	writer       *wire.Writer
	activity     *Activity
	sent         *atomic.Int64 // the host's counter for the bytes being written
	up, down     share
	throttleDone <-chan struct{} // nil: never throttled

	idleTimeout, writeTimeout time.Duration
	readUntil, writeUntil     int64 // deadlines set on Raw, as Clock values; 0 forces an update
}

// Wrap returns a packet stream whose timeouts are both Timing.Handshake.
func (h *Host) Wrap(raw network.Stream) *Stream {
	s := &Stream{Raw: raw, host: h, activity: NewActivity()}
	raw.Conn().As(&s.socket)
	if datagrams := (*quic.Conn)(nil); !s.Relayed() && raw.Conn().As(&datagrams) {
		s.queued.stats = datagrams.ConnectionStats
	}
	if s.Relayed() {
		s.Raw = newMovable(raw, h.Timing.Handshake)
	}
	s.idleTimeout, s.writeTimeout = h.Timing.Handshake, h.Timing.Handshake
	s.reader = wire.NewReader((*deadlineReader)(s), h.Format)
	s.reader.Reuse(h.Buffers)
	s.writer = wire.NewWriter((*deadlineWriter)(s), h.Format)
	return s
}

// SetIdleTimeout sets how long after the last received byte Receive fails.
func (s *Stream) SetIdleTimeout(d time.Duration) { s.idleTimeout, s.readUntil = d, 0 }

// SetWriteTimeout sets how long one write to the network may take.
func (s *Stream) SetWriteTimeout(d time.Duration) { s.writeTimeout, s.writeUntil = d, 0 }

// SetActivity replaces the stream's Activity. Streams that share one time out only when all of them are idle.
func (s *Stream) SetActivity(a *Activity) { s.activity = a }

// Touch restarts the idle timeout.
func (s *Stream) Touch() { s.activity.lastRead.Store(Clock()) }

// LimitUpload applies the host's upload limit. Call it on every stream that sends parameters.
func (s *Stream) LimitUpload() { s.up.bandwidth = s.host.upload }

// LimitDownload applies the host's download limit. Call it on every stream that receives parameters.
func (s *Stream) LimitDownload() { s.down.bandwidth = s.host.download }

// AllowThrottle applies the host's ThrottleRate to all writes. Closing done ends the pauses.
func (s *Stream) AllowThrottle(done <-chan struct{}) { s.throttleDone = done }

// Restrict limits what Receive accepts during a handshake; see wire.Reader.Restrict. 0 lifts the restriction.
func (s *Stream) Restrict(maxBody int) { s.reader.Restrict(maxBody) }

// BeforeEstimate sets a function that may delay Receive; see wire.Reader.BeforeEstimate.
func (s *Stream) BeforeEstimate(admit func(bytes int)) { s.reader.BeforeEstimate(admit) }

// Peer returns the remote peer.
func (s *Stream) Peer() peer.ID { return s.Raw.Conn().RemotePeer() }

// Receive returns the next packet and its size in bytes.
func (s *Stream) Receive() (wire.Packet, int, error) {
	packet, n, err := s.reader.Next()
	if err != nil {
		s.host.Received.Control.Add(int64(n))
		return nil, n, err
	}
	s.host.Received.counter(packet).Add(int64(n))
	s.activity.Received.Add(int64(n))
	return packet, n, nil
}

// Expect receives the next packet, which must be a P. A wire.Refuse is returned as a *Refusal error.
func Expect[P wire.Packet](s *Stream) (P, error) {
	var zero P
	packet, _, err := s.Receive()
	if err != nil {
		return zero, fmt.Errorf("read the peer's next message: %w", err)
	}
	switch packet := packet.(type) {
	case wire.Refuse:
		return zero, &Refusal{Refuse: packet, By: s.Peer().String()}
	case P:
		return packet, nil
	}
	return zero, Unexpected(packet)
}

// Send writes a packet.
func (s *Stream) Send(packet wire.Packet) error {
	_, err := s.SendSized(packet)
	return err
}

// SendSized is like Send but also returns the number of bytes written.
func (s *Stream) SendSized(packet wire.Packet) (int, error) {
	s.sent = s.host.Sent.counter(packet)
	return s.writer.Write(packet)
}

// Close ends the stream. Unlike Reset, it lets the packets already sent arrive.
func (s *Stream) Close() {
	s.Raw.Close() //nolint:errcheck // fails only if the stream is already broken
}

// Reset aborts the stream in both directions.
func (s *Stream) Reset() {
	if err := s.Raw.Reset(); err != nil && !errors.Is(err, network.ErrReset) {
		s.Close()
	}
}

// ResetAfter resets the stream after d, unless stop is called first.
func (s *Stream) ResetAfter(d time.Duration) (stop func() bool) {
	return time.AfterFunc(d, s.Reset).Stop
}

// Refusal is the error for a handshake or session that either side refused.
type Refusal struct {
	wire.Refuse
	By string // name of the refusing peer; empty for the local one
	// Proved is set if a wire.CodeSameKey refusal came with valid evidence.
	Proved bool
}

// Error returns the reason, with the name of the remote peer if it refused.
func (r *Refusal) Error() string {
	if r.By == "" {
		return r.Text
	}
	return fmt.Sprintf("peer %s refused: %s", r.By, r.Text)
}

// Unexpected returns the error for a packet that the protocol does not allow at this point.
func Unexpected(packet wire.Packet) *wire.Error {
	return &wire.Error{Reason: wire.Schema, Detail: fmt.Sprintf("unexpected packet %T", packet), Lost: true}
}

// IsTimeout reports whether err is a network or context timeout.
func IsTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}
