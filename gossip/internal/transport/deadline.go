package transport

import "time"

// clock is the process's monotonic time in nanoseconds, which fits an atomic.
func Clock() int64 { return int64(time.Since(started)) }

var started = time.Now()

// timerSlack is by how much a deadline may pass too early: QUIC rounds it.
const timerSlack = time.Millisecond

// pipeReader reads until nothing has been heard for the pipe's patience.
type pipeReader Stream

func (p *pipeReader) Read(b []byte) (int, error) {
	b = b[:p.down.next(len(b))]
	for {
		heard := p.activity.lastRead.Load()
		// The deadline is moved only when a quarter of it has passed: it costs a timer.
		if until := heard + int64(p.idleTimeout); until > p.readUntil+int64(p.idleTimeout)/4 || p.readUntil == 0 {
			p.readUntil = until
			if err := p.Raw.SetReadDeadline(deadline(until)); err != nil {
				return 0, err
			}
		}
		n, err := p.Raw.Read(b)
		if n > 0 {
			p.activity.lastRead.Store(Clock())
			return n, p.down.wait(p.host.ctx, n)
		}
		// A connection that died of silence says so with a timeout too, and says it again at once.
		now, slack := Clock(), int64(timerSlack)
		if !IsTimeout(err) || now < p.readUntil-slack || now-p.activity.lastRead.Load() >= int64(p.idleTimeout)-slack {
			return n, err
		}
		p.readUntil = 0 // heard on the other pipe: go on
	}
}

// pipeWriter writes with a deadline that starts anew with every write.
type pipeWriter Stream

func (p *pipeWriter) Write(b []byte) (int, error) {
	if p.throttle != nil {
		if rate := p.throttle.Rate.Load(); rate > 0 {
			return p.dawdle(b, int(rate))
		}
	}
	written := 0
	for {
		piece := p.up.next(len(b) - written)
		if err := p.up.wait(p.host.ctx, piece); err != nil {
			return written, err
		}
		n, err := p.writeAll(b[written : written+piece])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

func (p *pipeWriter) writeAll(b []byte) (int, error) {
	if until := Clock() + int64(p.writeTimeout); until > p.writeUntil+int64(p.writeTimeout)/4 || p.writeUntil == 0 {
		p.writeUntil = until
		if err := p.Raw.SetWriteDeadline(deadline(until)); err != nil {
			return 0, err
		}
	}
	return p.Raw.Write(b)
}

func deadline(at int64) time.Time { return time.Now().Add(time.Duration(at - Clock())) }
