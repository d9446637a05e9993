package storm

import (
	"context"
	"fmt"
	"runtime/debug"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/testnet/sim"
)

// runner runs the simulation of any kind of storm, and stops it at the first finding.
type runner struct {
	network  *sim.Network // nil before start
	observer sim.Observer // optional
	watchdog *watchdog
	findings []Finding // at most one
}

func newRunner(ctx context.Context, limit budget, observer sim.Observer) *runner {
	return &runner{observer: observer, watchdog: newWatchdog(ctx, limit)}
}

// start creates the network. check gets every event after the observer and the watchdog.
func (r *runner) start(config sim.Config, check sim.Observer) (err error) {
	config.Observe = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
		if r.observer != nil {
			r.observer(at, self, ev, effects)
		}
		if err := r.watchdog.count(at, self, ev); err != nil {
			r.failf("busy", "%v", err)
		}
		check(at, self, ev, effects)
	}
	r.network, err = sim.New(config)
	return err
}

// runUntil advances the simulation, and records its failure as a finding.
func (r *runner) runUntil(t consensus.Time) {
	r.network.Run(t)
	if err := r.network.Err(); err != nil {
		r.failf("panic", "%v", err)
	}
}

func (r *runner) ok() bool { return len(r.findings) == 0 }

// failf records the first finding with its time, and stops the simulation.
func (r *runner) failf(rule, format string, args ...any) {
	if !r.ok() {
		return
	}
	text := fmt.Sprintf(format, args...)
	if r.network != nil {
		text += " at " + formatTime(r.network.Now())
		r.network.Stop()
	}
	r.findings = append(r.findings, Finding{Rule: rule, Text: text})
}

// recordPanic turns a panic into a finding. It must be deferred.
func (r *runner) recordPanic() {
	if broken := recover(); broken != nil {
		r.failf("panic", "%v in %s", broken, panicSites())
	}
}

func (r *runner) report() Report {
	report := Report{Findings: r.findings}
	if r.network != nil {
		report.Events = r.network.Events()
	}
	return report
}

// formatTime formats a virtual time for a finding.
func formatTime(at consensus.Time) string { return time.Duration(at).Round(time.Millisecond).String() }

// panicSites returns the innermost stack frames in package consensus.
func panicSites() string {
	var places []string
	for line := range strings.SplitSeq(string(debug.Stack()), "\n") {
		_, place, ours := strings.Cut(line, "/consensus/")
		if place, _, _ = strings.Cut(place, " "); ours && strings.Contains(place, ".go:") && len(places) < 4 {
			places = append(places, place)
		}
	}
	return fmt.Sprint(places)
}
