package transfer

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// errStalled ends an attempt whose donors sent next to nothing while others have a state too.
var errStalled = errors.New("the donors are too slow, and there are others")

// stallDetector are the donors that a joiner has left because they were slow. Whoever claims the latest round is asked
// first, and could otherwise keep a newcomer for years with a byte now and then.
type stallDetector struct {
	stalled []peer.ID
	arrived atomic.Int64 // ranges, from anybody
}

// alternatives returns the peers that have something and were not slow.
func (d *stallDetector) alternatives(sources []*source) []*source {
	return slices.DeleteFunc(slices.Clone(sources), func(src *source) bool {
		return len(src.offer.Snapshots) == 0 || slices.Contains(d.stalled, src.id)
	})
}

// preferred returns those to choose from: the slow ones only when there are no others.
func (d *stallDetector) preferred(sources []*source) []*source {
	if others := d.alternatives(sources); len(others) > 0 {
		return others
	}
	return sources
}

// watch ends the streams of donors that send no whole range in some time, if somebody else has a state. When the
// attempt is over stop tells why it failed.
func (d *stallDetector) watch(sources, donors []*source, period time.Duration) (stop func(error) error) {
	if !slices.ContainsFunc(d.alternatives(sources), func(src *source) bool { return !slices.Contains(donors, src) }) {
		return func(err error) error { return err }
	}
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
		if !<-stalled || err == nil {
			return err
		}
		for _, src := range donors {
			d.stalled = append(d.stalled, src.id)
		}
		return errStalled
	}
}
