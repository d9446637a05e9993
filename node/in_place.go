package node

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/node/internal/worker"
)

// access passes the tasks of a turn to the worker. It drops them if the trainer has ended without a last turn.
func (l *loop) access(a consensus.Access) {
	if a.Overlaps {
		l.overlapTasks, l.overlapped = a.Tasks, l.external.Overlap(l.worker, a)
	} else if l.trains() || l.external.HasParameters() {
		l.external.Access(l.worker, a)
	}
}

// onOverlapped handles the result of an Access during a block.
func (l *loop) onOverlapped(done consensus.Accessed) {
	for i, t := range l.overlapTasks {
		if done.Outcomes[i].Fault != protocol.FaultBusy { // or else the turn needs the data
			l.mesh.Recycle(t.Data)
		}
	}
	l.step(done)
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

// hasModel reports whether the parameters belong to the machine's steps and clock, so that they may be saved.
func (l *loop) hasModel() bool { return !l.machine.Fetching() && !l.machine.ModelLost() }

// onParametersLost makes the machine fetch the model again, unless the run is ending.
func (l *loop) onParametersLost() {
	if l.trains() {
		l.step(consensus.Refetch{Position: l.external.SavedPosition(), Whole: l.external.FollowsScript()})
	} else {
		l.leaveWithoutModel()
	}
}
