package storm

import (
	"context"
	"fmt"

	"github.com/starling-ml/starling/consensus"
)

// budget limits the events of one simulation. It does not depend on real time, so a seed exceeds it on every machine
// or on none.
type budget struct {
	instant int // while virtual time does not advance
	total   int
}

var (
	// manifestBudget exceeds what 24 peers cause, even if some flood their neighbours.
	manifestBudget = budget{instant: 3_000_000, total: 30_000_000}
	// honestBudget applies to jobs and meetings, which have at most ten peers and no attackers.
	honestBudget = budget{instant: 50_000, total: 5_000_000}
)

// watchdog detects a simulation that must stop because it has exceeded its budget or has been cancelled.
type watchdog struct {
	cancelled func() error
	limit     budget
	used      budget
	now       consensus.Time // of the events that used.instant counts
}

func newWatchdog(ctx context.Context, limit budget) *watchdog {
	return &watchdog{cancelled: ctx.Err, limit: limit}
}

// count records an event. It returns an error if the simulation must stop.
func (w *watchdog) count(at consensus.Time, self consensus.Peer, ev consensus.Event) error {
	if at != w.now {
		w.now = at
		w.used.instant = 0
	}
	w.used.instant++
	w.used.total++
	switch {
	case w.used.instant > w.limit.instant:
		return fmt.Errorf("virtual time has stopped while peer %s receives %T", self, ev)
	case w.used.total > w.limit.total:
		return fmt.Errorf("the peers have received over %d events, and peer %s receives %T", w.limit.total, self, ev)
	}
	return w.cancelled()
}
