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
	changed                  func() <-chan struct{} // Host.Changed; may be nil
	eager                    func() time.Duration   // a lower maximum delay for dials; may be nil
	since                    time.Time              // of the last success or change of the network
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
		changed:  h.Changed,
		since:    time.Now(),
	}
}

// NewEagerBackoff is like NewBackoff for a peer that this one needs. It retries failed dials as RetryDelay says.
func (h *Host) NewEagerBackoff(peer peer.ID) *Backoff {
	b := h.NewBackoff(peer)
	b.eager = func() time.Duration { return h.RetryDelay(b.since) }
	return b
}

// RetryDelay returns the longest delay between dials to a needed peer that has been unreachable since the given time.
// It is short for the first minutes, which cover a router's restart, and while the host has no connection at all.
func (h *Host) RetryDelay(since time.Time) time.Duration {
	delay := 10 * h.Timing.RetryMin
	if len(h.Network().Conns()) > 0 {
		delay = max(delay, time.Since(since)/100)
	}
	return min(delay, h.Timing.RetryMax)
}

// Reset restores the minimum delay after a success.
func (b *Backoff) Reset() { b.next, b.since = b.minDelay, time.Now() }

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
		if b.eager != nil {
			wait = min(wait, b.eager())
		}
	}
	return wait/2 + time.Duration(b.random.Int64N(int64(wait/2)+1))
}

// Wait sleeps after an attempt that ended with err. A signal on wake or a change of the local network shortens the
// wait, but not below a tenth of the minimum delay.
func (b *Backoff) Wait(ctx context.Context, wake <-chan struct{}, err error) {
	var changed <-chan struct{}
	if b.changed != nil {
		changed = b.changed()
	}
	Sleep(ctx, b.minDelay/10, nil)
	select {
	case <-ctx.Done():
	case <-wake:
	case <-changed:
		b.Reset()
	case <-time.After(b.delay(err)):
	}
}
