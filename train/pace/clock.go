package pace

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Clock draws the step times of one peer. The k-th step takes the same time under every recipe, because the clock has
// its own random stream and draws once per step. It is safe for concurrent use.
type Clock struct {
	dist   Distribution
	mu     sync.Mutex // guards stream
	stream *rand.Rand
	slow   atomic.Uint64 // bits of a float64
}

// NewClock returns a clock that draws from a distribution. It takes ownership of the stream.
func NewClock(dist Distribution, stream *rand.Rand) (*Clock, error) {
	if err := dist.Validate(); err != nil {
		return nil, err
	}
	c := &Clock{dist: dist, stream: stream}
	c.Slow(1)
	return c, nil
}

// Next returns the time of the next step, between a nanosecond and a year.
func (c *Clock) Next() time.Duration {
	factor := c.dist.Factor
	if factor == 0 {
		factor = 1
	}
	factor *= math.Float64frombits(c.slow.Load())
	c.mu.Lock()
	defer c.mu.Unlock()
	took := math.Round(float64(c.dist.Step) * c.dist.unit(c.stream) * factor)
	return time.Duration(min(max(1, took), float64(longest)))
}

// longest bounds a step time. It exceeds any run, yet many such times can be added without overflow.
const longest = 365 * 24 * time.Hour

// Slow multiplies the following step times by factor, in addition to the distribution's Factor. A factor of 1 restores
// the normal speed. The factor is clamped to the range 0 to 10,000.
func (c *Clock) Slow(factor float64) {
	if !(factor > 0) {
		factor = 0
	}
	c.slow.Store(math.Float64bits(min(factor, maxFactor)))
}
