package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/internal/seed"
)

// backoff spaces attempts to reach one peer: exponentially, with jitter, so that peers that failed
// together do not try together.
type Backoff struct {
	minDelay, maxDelay, next time.Duration
	random                   *rand.Rand
}

// maxTemporaryDelay is the most that attempts are spaced after a refusal that will pass by itself.
const maxTemporaryDelay = 2 * time.Second

func (h *Host) NewBackoff(peer peer.ID) *Backoff {
	return &Backoff{
		minDelay: h.Timing.RetryMin,
		maxDelay: h.Timing.RetryMax,
		next:     h.Timing.RetryMin,
		random:   seed.Stream(0, "backoff", h.ID().String(), peer.String()),
	}
}

func (b *Backoff) Reset() { b.next = b.minDelay }

// delay returns how long to wait after an attempt that ended with err; nil means that it succeeded
// and was lost later.
func (b *Backoff) delay(err error) time.Duration {
	var refuse *Refusal
	wait := b.next
	switch {
	case err == nil:
		wait = b.minDelay
	case errors.As(err, &refuse) && refuse.Code.Temporary():
		b.next = min(2*b.next, b.maxDelay)
		wait = min(wait, maxTemporaryDelay)
	case errors.As(err, &refuse): // somebody has to change something
		wait = b.maxDelay
	default:
		b.next = min(2*b.next, b.maxDelay)
	}
	return wait/2 + time.Duration(b.random.Int64N(int64(wait/2)+1))
}

// Wait blocks for the delay, or until somebody kicks, though never less than a tenth of the least.
func (b *Backoff) Wait(ctx context.Context, wake <-chan struct{}, err error) {
	Sleep(ctx, b.minDelay/10, nil)
	Sleep(ctx, b.delay(err), wake)
}
