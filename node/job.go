package node

import (
	"errors"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/wire"
)

// goalSetting is the key of train.goal among the advisory settings of a hello. Earlier releases do not send it.
const goalSetting = "train.goal="

// clocked reports whether the run is one job, with a clock.
func (n *Node) clocked() bool { return n.config.Train.Clocked() }

// goal returns train.goal with its default.
func (n *Node) goal() settings.Goal {
	if n.clocked() {
		return settings.Sooner
	}
	return settings.Better
}

// joined returns the event for a new link. A neighbour gets the clock's messages only if its hello asks for them.
func (l *loop) joined(e gossip.Up) consensus.Joined {
	joined := consensus.Joined{Peer: e.Peer, Compares: wire.HasLineage(e.Settings), Samples: wire.SamplesOf(e.Settings)}
	if !l.clocked() {
		return joined
	}
	if !strings.Contains(e.Settings, goalSetting) {
		l.report.NoClock(e.Peer)
	}
	joined.NoClock = !wire.HasClock(e.Settings)
	return joined
}

// onHalt ends training at a limit. A script whose own total is reached ends as if its loop had: it gets the final model
// and may then go on, for example to evaluate it.
func (l *loop) onHalt(e consensus.Halt) {
	job, _ := l.machine.Job()
	switch limit := uint64(l.config.Train.Stop.Steps); {
	case l.machine.ModelLost() && job.Done():
		l.finishDue = true
	case l.external == nil || !job.Done() || limit > 0 && job.Position >= float64(limit) && l.external.Total() != limit:
		l.stopFor(string(e.Limit))
	case l.trains():
		l.trainerDone, l.finishDue = true, true
	}
}

// finishJob takes the final average without waiting for the script's step, so that a slow peer delays no other. If the
// model has gone with a script that is starting again, the peer first fetches it, and the neighbours wait.
func (l *loop) finishJob() {
	switch l.finishDue = false; {
	case l.stopReason != "" || l.machine.Phase() >= lifecycle.Finishing:
	case l.machine.ModelLost():
		l.leaveWithoutModel()
	case !l.external.HasParameters():
		l.trainerDone = false
		l.onParametersLost()
	default:
		l.finish(consensus.Finish{})
	}
}

// errModelLost ends a run in which the script would otherwise take its last checkpoint for the final model.
var errModelLost = errors.New("the run finished while this peer's script was down, so it has only its last " +
	"checkpoint: take the model from another peer, or run this command again to train from that checkpoint")

// leaveWithoutModel ends the peer's part in the run after the parameters have gone with the trainer.
func (l *loop) leaveWithoutModel() {
	if job, _ := l.machine.Job(); job.Done() && l.stopReason == "" {
		l.stopReason, l.err = script.ReasonFailed, errModelLost
	}
	l.step(consensus.Leaving{})
}

// placeResumed moves the clock of a new run to the checkpoint from which its script has resumed. The recipes that can
// share batches take a position from their trainer.
func (l *loop) placeResumed(r *worker.Result) {
	if r.From > 0 && r.Step == 0 && consensus.NoSharing(l.config.Train.Options()) == "" {
		r.Step = float64(min(r.From+uint64(r.Steps), r.Course.Total))
	}
}
