package transfer

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// errStalled ends an attempt whose donors made no progress while other peers offer a state.
var errStalled = errors.New("the donors stalled")

// stallDetector abandons donors that make no progress. Without it, a peer could claim the latest round and then
// block a joiner by sending an occasional byte, or by failing in every attempt.
type stallDetector struct {
	stalled []peer.ID
	arrived atomic.Int64 // ranges received from all donors
}

// alternatives returns the sources that offer a snapshot and have not stalled.
func (d *stallDetector) alternatives(sources []*source) []*source {
	return slices.DeleteFunc(slices.Clone(sources), func(src *source) bool {
		return len(src.offer.Snapshots) == 0 || slices.Contains(d.stalled, src.id)
	})
}

// preferred returns the alternatives, or all sources if there are none.
func (d *stallDetector) preferred(sources []*source) []*source {
	if others := d.alternatives(sources); len(others) > 0 {
		return others
	}
	return sources
}

// watch resets the donors' streams if no range arrives for a period and another source is available. Call stop with
// the result of the attempt; it returns errStalled if watch caused the failure, or if another source is available and
// the attempt failed without a range. sources must be those from which the donors were chosen, or the next attempt
// could choose the same donors.
func (d *stallDetector) watch(sources, donors []*source, period time.Duration) (stop func(error) error) {
	if !slices.ContainsFunc(d.alternatives(sources), func(src *source) bool { return !slices.Contains(donors, src) }) {
		return func(err error) error { return err }
	}
	atStart := d.arrived.Load()
	done, stalled := make(chan struct{}), make(chan bool)
	go func() {
		ticker := time.NewTicker(period)
		defer ticker.Stop()
		for before := d.arrived.Load(); ; before = d.arrived.Load() {
			select {
			case <-done:
				stalled <- false
				return
			case <-ticker.C:
			}
			if d.arrived.Load() == before {
				resetAll(donors)
				stalled <- true
				return
			}
		}
	}()
	return func(err error) error {
		close(done)
		timedOut := <-stalled
		madeProgress := !timedOut && d.arrived.Load() > atStart
		if err == nil || madeProgress {
			return err
		}
		for _, src := range donors {
			d.stalled = append(d.stalled, src.id)
		}
		return errStalled
	}
}
