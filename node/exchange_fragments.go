package node

import (
	"context"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
)

// fragments is the exchange of recipe trickle, whose state machine joins and finishes over ordinary links.
type fragments struct{ *loop }

// join only waits for discovery, so that the machine knows whom to ask for the model.
func (l fragments) join(ctx context.Context) func() {
	_, _ = l.mesh.FetchState(ctx, 0) // no peer offers a state under this recipe
	return func() {
		// The event that announces the members may still be queued, and a machine that starts alone fetches nothing.
		l.members.Update(gossip.MembersChanged{Members: l.mesh.Members()}, time.Now())
	}
}

func (l fragments) finish(ctx context.Context, completed bool) []float32 {
	averaged := completed && l.finalAverage(ctx)
	l.step(consensus.Leaving{})
	if averaged || l.stopReason == reasonTarget {
		return l.machine.Params()
	}
	return l.retention.Model(l.machine.Params())
}

// finalAverage runs the event loop until the machine has exchanged every fragment a last time, or ctx is done. It
// reports whether there was a neighbour to exchange with.
func (l *loop) finalAverage(ctx context.Context) bool {
	if l.inPlace() && !l.external.Attached() {
		return false
	}
	l.step(consensus.Finish{})
	neighbours := l.shutdown.Training()
	averages := l.machine.Finishing() && neighbours > 0
	if averages {
		l.options.Say("final      averaging with %d neighbours; Ctrl-C skips it", neighbours)
	}
	for l.machine.Finishing() && ctx.Err() == nil {
		l.handleNext(ctx)
	}
	return averages
}

// onFetched handles the progress of a machine that fetches the model.
func (l *loop) onFetched(e consensus.Fetched) {
	l.report.Fetching(e, l.machine.Round(), l.machine.Steps())
	if e.Last && e.Done > 0 {
		l.retention.Joined(l.machine.Steps())
	}
}

// fetching reports whether the peer's parameters are not yet those of the run.
func (l *loop) fetching() bool { return l.fragmented && l.machine.Expects() }
