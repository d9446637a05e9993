package transport

import (
	"context"
	"time"

	"golang.org/x/time/rate"
)

// bandwidth is a limit that the bulk data of all neighbours share. Each of them waits for one piece at a time and
// they are served in the order in which they came, so that all get the same. nil is no limit.
type bandwidth struct {
	limiter *rate.Limiter
	chunk   int
}

const (
	// chunkTime is how long a piece takes: short enough that nobody waits long for a turn.
	chunkTime          = 50 * time.Millisecond
	minChunk, maxChunk = 1 << 10, 64 << 10
)

// newBandwidth returns a limit in bytes per second; 0 is none.
func newBandwidth(perSecond float64) *bandwidth {
	if perSecond == 0 {
		return nil
	}
	chunk := min(max(int(perSecond*chunkTime.Seconds()), minChunk), maxChunk)
	return &bandwidth{limiter: rate.NewLimiter(rate.Limit(perSecond), chunk), chunk: chunk}
}

// next is how many of n bytes may go in one piece.
func (b *bandwidth) next(n int) int {
	if b == nil {
		return n
	}
	return min(n, b.chunk)
}

// wait blocks until n bytes, at most a piece, are within the limit.
func (b *bandwidth) wait(ctx context.Context, n int) error {
	if b == nil {
		return nil
	}
	return b.limiter.WaitN(ctx, n)
}
