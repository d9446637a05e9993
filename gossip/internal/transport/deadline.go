package transport

import (
	"slices"
	"time"

	"github.com/quic-go/quic-go"
)

// Clock returns the monotonic time in nanoseconds. Unlike a time.Time, it can be stored atomically.
func Clock() int64 { return int64(time.Since(started)) }

var started = time.Now()

// timerSlack is how early a deadline may fire, because QUIC rounds it.
const timerSlack = time.Millisecond

// deadlineReader applies the idle timeout and the download limit.
type deadlineReader Stream

func (s *deadlineReader) Read(b []byte) (int, error) {
	b = b[:s.down.next(len(b))]
	for {
		lastRead := s.lastSign()
		// Setting a deadline resets a timer, so do it only once per quarter of the timeout.
		if until := lastRead + int64(s.idleTimeout); until > s.readUntil+int64(s.idleTimeout)/4 || s.readUntil == 0 {
			s.readUntil = until
			if err := s.Raw.SetReadDeadline(deadline(until)); err != nil {
				return 0, err
			}
		}
		n, err := s.Raw.Read(b)
		if n > 0 {
			s.activity.lastRead.Store(Clock())
			return n, s.down.wait(s.host.ctx, n)
		}
		if s.socket != nil && IsTimeout(err) {
			s.socket.lastBulk.Store(max(s.socket.lastBulk.Load(), s.socket.lastAck()))
		}
		if IsTimeout(err) {
			s.queued.check(s.idleTimeout)
		}
		// A connection that has timed out also returns a timeout error, before the deadline. Retrying would spin.
		now, slack := Clock(), int64(timerSlack)
		if !IsTimeout(err) || now < s.readUntil-slack || now-s.lastSign() >= int64(s.idleTimeout)-slack {
			return n, err
		}
		s.readUntil = 0 // data arrived since the deadline was set, possibly on another stream
	}
}

// lastSign returns the Clock value from which the idle timeout counts. yamux delivers whole frames of 64 KiB in
// order, so on a slow path the stream can be silent while its connection is busy. That counts for up to Timing.Stall.
func (s *deadlineReader) lastSign() int64 {
	last, busy := s.activity.last(), s.queued.heard
	if s.socket != nil {
		busy = s.socket.lastBulk.Load()
	} else if busy == 0 { // in virtual time, Clock is negative
		return last
	}
	return max(last, min(busy, last+int64(s.host.Timing.Stall)))
}

// queuedPath notices that a QUIC peer is alive although it sends no data. If this peer's uplink has a long queue, the
// other waits for the acknowledgements in that queue, and can itself send only acknowledgements.
type queuedPath struct {
	stats    func() quic.ConnectionStats // nil for any other transport
	received uint64                      // bytes at the last check
	heard    int64                       // the Clock value of the last check that found more; 0 if none has
}

// check counts new packets as a sign of life, but only if the round trip is long enough to explain a timeout.
func (p *queuedPath) check(timeout time.Duration) {
	if p.stats == nil {
		return
	}
	stats := p.stats()
	if stats.BytesReceived != p.received && max(stats.LatestRTT, stats.SmoothedRTT) >= timeout/4 {
		p.heard = Clock()
	}
	p.received = stats.BytesReceived
}

// deadlineWriter applies the write timeout and the upload limit.
type deadlineWriter Stream

func (s *deadlineWriter) Write(b []byte) (int, error) {
	if rate := s.host.ThrottleRate.Load(); rate > 0 && s.throttleDone != nil {
		return s.writeThrottled(b, int(rate))
	}
	written := 0
	for {
		chunk := s.up.next(len(b) - written)
		if err := s.up.wait(s.host.ctx, chunk); err != nil {
			return written, err
		}
		n, err := s.writeAll(b[written : written+chunk])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// writeThrottled writes b at rate bytes per second.
func (s *deadlineWriter) writeThrottled(b []byte, rate int) (int, error) {
	const writesPerSecond = 2 // enough to avoid the receiver's idle timeout
	written := 0
	for chunk := range slices.Chunk(b, max(1, rate/writesPerSecond)) {
		n, err := s.writeAll(chunk)
		if written += n; err != nil {
			return written, err
		}
		Sleep(s.host.ctx, time.Second/writesPerSecond, s.throttleDone)
	}
	return written, nil
}

func (s *deadlineWriter) writeAll(b []byte) (int, error) {
	if until := Clock() + int64(s.writeTimeout); until > s.writeUntil+int64(s.writeTimeout)/4 || s.writeUntil == 0 {
		s.writeUntil = until
		if err := s.Raw.SetWriteDeadline(deadline(until)); err != nil {
			return 0, err
		}
	}
	// The remote peer can answer before the write returns, and the counters must then include these bytes.
	s.sent.Add(int64(len(b)))
	s.activity.Sent.Add(int64(len(b)))
	return s.Raw.Write(b)
}

func deadline(at int64) time.Time { return time.Now().Add(time.Duration(at - Clock())) }
