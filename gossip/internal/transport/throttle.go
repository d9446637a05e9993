package transport

import (
	"sync/atomic"
	"time"
)

// Throttle slows all writes of a stream. Testnets use it to simulate a slowloris attack.
type Throttle struct {
	Rate *atomic.Int64   // bytes per second; 0: off
	Done <-chan struct{} // ends the pauses when closed
}

// SetThrottle applies t to the stream.
func (s *Stream) SetThrottle(t Throttle) { s.throttle = &t }

// throttledWrites is the number of writes per second: enough to avoid the receiver's idle timeout.
const throttledWrites = 2

// writeThrottled writes b at rate bytes per second.
func (s *deadlineWriter) writeThrottled(b []byte, rate int) (int, error) {
	written := 0
	for written < len(b) {
		end := min(len(b), written+max(1, rate/throttledWrites))
		n, err := s.writeAll(b[written:end])
		written += n
		if err != nil {
			return written, err
		}
		select {
		case <-s.throttle.Done:
		case <-time.After(time.Second / throttledWrites):
		}
	}
	return written, nil
}
