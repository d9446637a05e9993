package node

import (
	"context"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/worker"
)

// inPlace reports whether a training script holds the only copy of the parameters. See Options.InPlace.
func (n *Node) inPlace() bool { return n.external != nil && n.external.InPlace() }

// access passes the tasks of a turn to the worker. It drops them if the trainer has ended without a last turn.
func (l *loop) access(a consensus.Access) {
	if l.trains() || l.external.Attached() {
		l.external.Access(l.worker, a)
	}
}

// onOutcome handles the result of an Access or of dismissTrainer.
func (l *loop) onOutcome(o worker.Outcome) {
	switch {
	case o.Exit != nil:
		l.onExit(o.Exit)
		l.step(consensus.Leaving{})
	case o.Attached:
		l.restart()
	case o.Lost:
		l.onParametersLost()
	default:
		for _, t := range o.Tasks {
			l.mesh.Recycle(t.Data)
		}
		l.stepAfter(o.Accessed, consensus.Duration(o.Took))
	}
}

// onParametersLost makes the machine fetch the model again, unless the run is ending.
func (l *loop) onParametersLost() {
	if l.trains() {
		l.step(consensus.Refetch{})
	} else {
		l.step(consensus.Leaving{})
	}
}

// dismissTrainer gives a trainer that has ended normally the final average, and saves a checkpoint. The script may go
// on to evaluate, fail or attach again, so the run does not end yet. Without parameters the peer can answer no
// neighbour, and closes its links.
func (l *loop) dismissTrainer(ctx context.Context) {
	if l.finalAverage(ctx); l.stopReason != "" || ctx.Err() != nil {
		l.stopFor(interruption(ctx))
		return
	}
	l.step(consensus.Leaving{})
	l.trainerDone, l.idle = false, true
	l.onMembersChanged()
	l.awaitSave()
	l.external.SetPosition(l.machine.Steps(), l.machine.Round(), nil)
	if l.store != nil && l.machine.Steps() > 0 {
		l.startSave()
	}
	l.external.Dismiss(l.worker)
}

// restart replaces the machine that dismissTrainer has stopped.
func (l *loop) restart() {
	if l.stopReason != "" {
		return
	}
	state := l.machine.State()
	state.Block++ // the worker knows the last one as cancelled
	l.idle = false
	c, err := l.machineConfig()
	if err != nil {
		l.stopReason, l.err = reasonStopped, err
		return
	}
	if l.machine, err = consensus.Restore(c, state); err != nil {
		panic("node: cannot restart from the machine's own state: " + err.Error())
	}
	l.schedule()
}
