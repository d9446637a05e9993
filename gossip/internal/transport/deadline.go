package transport

import "time"

// clock is the process's monotonic time in nanoseconds, which fits an atomic.
func Clock() int64 { return int64(time.Since(started)) }

var started = time.Now()

// timerSlack is by how much a deadline may pass too early: QUIC rounds it.
const timerSlack = time.Millisecond

// deadlineReader reads until nothing has been heard for the pipe's patience.
type deadlineReader Stream

func (s *deadlineReader) Read(b []byte) (int, error) {
	b = b[:s.down.next(len(b))]
	for {
		lastRead := s.activity.lastRead.Load()
		// The deadline is moved only when a quarter of it has passed: it costs a timer.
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
		// A connection that died of silence says so with a timeout too, and says it again at once.
		now, slack := Clock(), int64(timerSlack)
		if !IsTimeout(err) || now < s.readUntil-slack || now-s.activity.lastRead.Load() >= int64(s.idleTimeout)-slack {
			return n, err
		}
		s.readUntil = 0 // heard on the other pipe: go on
	}
}

// deadlineWriter writes with a deadline that starts anew with every write.
type deadlineWriter Stream

func (s *deadlineWriter) Write(b []byte) (int, error) {
	if s.throttle != nil {
		if rate := s.throttle.Rate.Load(); rate > 0 {
			return s.writeThrottled(b, int(rate))
		}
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

func (s *deadlineWriter) writeAll(b []byte) (int, error) {
	if until := Clock() + int64(s.writeTimeout); until > s.writeUntil+int64(s.writeTimeout)/4 || s.writeUntil == 0 {
		s.writeUntil = until
		if err := s.Raw.SetWriteDeadline(deadline(until)); err != nil {
			return 0, err
		}
	}
	return s.Raw.Write(b)
}

func deadline(at int64) time.Time { return time.Now().Add(time.Duration(at - Clock())) }
