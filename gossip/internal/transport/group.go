package transport

import (
	"context"
	"sync"
	"time"
)

// Group tracks the goroutines of a mesh. To shut down, call Seal and Cancel, close whatever the goroutines may be
// blocked on, and call Wait.
type Group struct {
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	origin time.Time // of the ticks

	mu     sync.Mutex
	sealed bool
}

func newGroup() *Group {
	ctx, cancel := context.WithCancel(context.Background())
	now := time.Now()
	return &Group{ctx: ctx, cancel: cancel, origin: now.Add(-time.Duration(now.Nanosecond()))} // stays monotonic
}

// Context returns the context that Cancel ends.
func (g *Group) Context() context.Context { return g.ctx }

// Go runs f in a goroutine, unless the group is sealed, and reports whether it did.
func (g *Group) Go(f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.sealed {
		g.wg.Go(f)
	}
	return !g.sealed
}

// UntilTick returns the time until the next tick of a period. All periods count from one origin, so that periodic work
// shares a wake-up, which costs an idle process more than the work itself. The origin is a whole second of the wall
// clock, so the heartbeats of members whose clocks agree arrive in that wake-up too.
func (g *Group) UntilTick(period time.Duration) time.Duration {
	return period - time.Since(g.origin)%period
}

// Every calls f at each tick of the period, in one goroutine, until the group is cancelled.
func (g *Group) Every(period time.Duration, f func(now time.Time)) {
	g.Go(func() {
		tick := time.NewTimer(g.UntilTick(period))
		defer tick.Stop()
		for {
			select {
			case <-g.ctx.Done():
				return
			case now := <-tick.C:
				tick.Reset(g.UntilTick(period))
				f(now)
			}
		}
	})
}

// Seal prevents new goroutines and reports whether this was the first call.
func (g *Group) Seal() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	first := !g.sealed
	g.sealed = true
	return first
}

// Cancel asks the goroutines to return.
func (g *Group) Cancel() { g.cancel() }

// Wait blocks until all goroutines have returned.
func (g *Group) Wait() { g.wg.Wait() }

// Signal wakes the receiver of c, which must have capacity 1. It never blocks.
func Signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Sleep blocks until d has passed, ctx ends or wake is signalled.
func Sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
}
