package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/internal/seed"
)

// Backoff spaces the attempts to reach one peer exponentially. Jitter keeps peers that failed together from
// retrying together.
type Backoff struct {
	minDelay, maxDelay, next time.Duration
	random                   *rand.Rand
}

// maxTemporaryDelay caps the delay after a temporary refusal.
const maxTemporaryDelay = 2 * time.Second

// NewBackoff returns the back-off for attempts to reach a peer.
func (h *Host) NewBackoff(peer peer.ID) *Backoff {
	return &Backoff{
		minDelay: h.Timing.RetryMin,
		maxDelay: h.Timing.RetryMax,
		next:     h.Timing.RetryMin,
		random:   seed.Stream(0, "backoff", h.ID().String(), peer.String()),
	}
}

// Reset restores the minimum delay after a success.
func (b *Backoff) Reset() { b.next = b.minDelay }

// delay returns the wait after an attempt that ended with err. A nil error means that an established connection
// ended.
func (b *Backoff) delay(err error) time.Duration {
	var refuse *Refusal
	wait := b.next
	switch {
	case err == nil:
		wait = b.minDelay
	case errors.As(err, &refuse) && refuse.Code.Temporary():
		b.next = min(2*b.next, b.maxDelay)
		wait = min(wait, maxTemporaryDelay)
	case errors.As(err, &refuse): // permanent until a user changes the configuration
		wait = b.maxDelay
	default:
		b.next = min(2*b.next, b.maxDelay)
	}
	return wait/2 + time.Duration(b.random.Int64N(int64(wait/2)+1))
}

// Wait sleeps after an attempt that ended with err. A signal on wake shortens the wait, but not below a tenth of
// the minimum delay.
func (b *Backoff) Wait(ctx context.Context, wake <-chan struct{}, err error) {
	Sleep(ctx, b.minDelay/10, nil)
	Sleep(ctx, b.delay(err), wake)
}
