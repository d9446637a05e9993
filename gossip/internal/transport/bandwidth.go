package transport

import (
	"context"
	"time"

	"golang.org/x/time/rate"
)

// bandwidth is a rate limit shared by several streams. Each waits for one chunk at a time, in FIFO order, so they
// get equal shares. A nil *bandwidth is unlimited.
type bandwidth struct {
	limiter *rate.Limiter
	chunk   int
}

const (
	// chunkTime is the transmission time of one chunk. It is short so that streams alternate quickly.
	chunkTime          = 50 * time.Millisecond
	minChunk, maxChunk = 1 << 10, 64 << 10
)

// newBandwidth returns a limit of perSecond bytes per second, or nil for 0.
func newBandwidth(perSecond float64) *bandwidth {
	if perSecond == 0 {
		return nil
	}
	chunk := min(max(int(perSecond*chunkTime.Seconds()), minChunk), maxChunk)
	return &bandwidth{limiter: rate.NewLimiter(rate.Limit(perSecond), chunk), chunk: chunk}
}

// next returns how many of n bytes fit in one chunk.
func (b *bandwidth) next(n int) int {
	if b == nil {
		return n
	}
	return min(n, b.chunk)
}

// wait blocks until the limit allows n bytes, which must not exceed one chunk.
func (b *bandwidth) wait(ctx context.Context, n int) error {
	if b == nil {
		return nil
	}
	return b.limiter.WaitN(ctx, n)
}
