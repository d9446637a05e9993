package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/observe"
)

// fetchResult is the outcome of consensus.FetchState.
type fetchResult struct {
	state gossip.State
	err   error
}

// startFetch closes the links, if any, and asks the other members for the state of the run in the background.
func (l *loop) startFetch(want consensus.FetchState) {
	if err := l.updateLinks(); err != nil {
		l.stopReason, l.err = reasonStopped, err
	}
	go func(ctx context.Context) {
		state, err := l.mesh.Fetch(ctx, want)
		l.fetched <- fetchResult{state, err}
	}(l.ctx)
}

// onFetchResult passes the result to the machine, which either asks again or lets the peer open its links.
func (l *loop) onFetchResult(r fetchResult) {
	// The event that announces the members may still be queued, and a machine that starts alone fetches nothing.
	members := l.mesh.Members()
	l.members.Update(gossip.MembersChanged{Members: members}, time.Now())
	ev := consensus.StateFetched{Snapshot: r.state.Snapshot, Donors: r.state.Donors}
	if errors.Is(r.err, gossip.ErrNoState) {
		if errors.Unwrap(r.err) != nil && l.machine.Steps() == 0 {
			notice.Warning.Sayf(l.options.Say, "state", "%v, so the run begins anew", r.err)
		}
		for _, m := range members {
			ev.Stateless = append(ev.Stateless, m.Peer)
		}
	}
	if l.step(ev); l.machine.AwaitsState() {
		return
	}
	if !l.machine.Fetching() {
		l.reportFetch(r)
	}
	l.expectsLink = r.err == nil && r.state.Steps > 0 && !r.state.Lineage.Final || l.machine.Fetching() && len(members) > 1
	if len(l.members.List()) > 1 {
		l.onMembersChanged()
	}
	l.startTraining()
}

func (l *loop) reportFetch(r fetchResult) {
	switch {
	case r.err == nil:
		if l.report.Fetched(r.state); r.state.Lineage.Final {
			l.options.Say("state      that peer has finished, and this is its final model")
		}
	case l.machine.Steps() > 0:
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "failed", Error: r.err.Error()})
		notice.Warning.Sayf(l.options.Say, "state", "%v; this peer continues with its own model", r.err)
	case errors.Is(r.err, gossip.ErrNoState):
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "new"})
	default:
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "failed", Error: r.err.Error()})
		l.options.Say("state      %v; starting from the initial parameters", r.err)
	}
}

// checkLinked is called before a block. It warns if the peer begins alone although it found the run at its start.
func (l *loop) checkLinked() {
	if l.expectsLink && l.machine.Status().Training == 0 {
		from := "its own initial weights"
		if steps := l.machine.Steps(); steps > 0 {
			from = fmt.Sprint("step ", steps)
		}
		notice.Warning.Sayf(l.options.Say, "warning",
			"the peers that answered at the start have left or do not link, so this peer trains alone "+
				"from %s; if they have finished, the run's final model is in their checkpoints", from)
	}
	l.expectsLink = false
}

// startTraining marks the peer ready and arms the timer.
func (l *loop) startTraining() {
	l.report.TrainingStarted(l.status())
	l.updateReadiness()
	l.schedule()
}
