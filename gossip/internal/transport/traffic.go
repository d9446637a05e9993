package transport

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// Traffic counts a host's bytes in one direction. Frame counts packets with parameters, Control all others.
type Traffic struct{ Frame, Control atomic.Int64 }

func (t *Traffic) counter(packet wire.Packet) *atomic.Int64 {
	if HasParams(packet) {
		return &t.Frame
	}
	return &t.Control
}

// HasParams reports whether a packet is an estimate, a range of one, or a fragment with data.
func HasParams(packet wire.Packet) bool {
	frame, _ := packet.(wire.Frame)
	_, bulk := consensus.Bulk(frame.Message)
	_, isRange := packet.(wire.Range)
	return bulk || isRange
}

// Activity records the bytes of one or more streams, and when the last one arrived.
type Activity struct {
	Sent, Received atomic.Int64
	lastRead       atomic.Int64 // a Clock value
	paused         atomic.Bool
}

// NewActivity returns an Activity whose idle time starts now.
func NewActivity() *Activity {
	a := &Activity{}
	a.lastRead.Store(Clock())
	return a
}

// Idle returns the time since the last byte arrived.
func (a *Activity) Idle() time.Duration { return time.Duration(Clock() - a.last()) }

// Pause holds the idle time at 0 until Resume. Use it while heartbeats may be waiting unread.
func (a *Activity) Pause() { a.paused.Store(true) }

// Resume restarts the idle time.
func (a *Activity) Resume() {
	a.lastRead.Store(Clock())
	a.paused.Store(false)
}

// last returns the Clock value at which the idle time started.
func (a *Activity) last() int64 {
	if a.paused.Load() {
		return Clock()
	}
	return a.lastRead.Load()
}

// bandwidth is a rate limit shared by several streams. Each reserves one whole chunk at a time, in FIFO order, so
// busy streams get equal shares whatever the size of their packets.
type bandwidth struct {
	limiter *rate.Limiter
	chunk   int
}

const (
	// chunkTime is the transmission time of one chunk. It is short so that streams alternate quickly.
	chunkTime          = 50 * time.Millisecond
	minChunk, maxChunk = 1 << 10, 64 << 10
	// burstTime is how late a timer may fire without a loss of bandwidth.
	burstTime = 10 * time.Millisecond
)

// newBandwidth returns a limit of perSecond bytes per second, or nil for 0.
func newBandwidth(perSecond float64) *bandwidth {
	if perSecond == 0 {
		return nil
	}
	chunk := min(max(int(perSecond*chunkTime.Seconds()), minChunk), maxChunk)
	burst := max(chunk, int(min(perSecond*burstTime.Seconds(), 1<<30)))
	return &bandwidth{limiter: rate.NewLimiter(rate.Limit(perSecond), burst), chunk: chunk}
}

// share is one stream's use of a bandwidth. The zero value is unlimited.
type share struct {
	*bandwidth
	credit int // bytes reserved and not yet used
}

// next returns how many of n bytes fit in one chunk.
func (s *share) next(n int) int {
	if s.bandwidth == nil {
		return n
	}
	return min(n, s.chunk)
}

// wait blocks until the limit allows n bytes, which must not exceed one chunk.
func (s *share) wait(ctx context.Context, n int) error {
	if s.bandwidth == nil {
		return nil
	}
	if s.credit -= n; s.credit >= 0 {
		return nil
	}
	s.credit += s.chunk
	return s.limiter.WaitN(ctx, s.chunk)
}
