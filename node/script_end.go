package node

import "github.com/starling-ml/starling/consensus"

// dismissTrainer gives a trainer that has ended normally the final model, and saves a checkpoint. The script may go on
// to evaluate, fail or attach again, so the run does not end yet. Meanwhile the peer has no links.
func (l *loop) dismissTrainer() {
	l.trainerDone = false
	l.onMembersChanged()
	if l.saving {
		l.external.ServeState(l.worker)
	}
	l.awaitSave()
	l.external.SetPosition(l.machine.Steps(), l.machine.Round(), nil)
	if l.store != nil && l.machine.Steps() > 0 {
		l.startSave()
	}
	job, _ := l.machine.Job()
	l.external.Dismiss(l.worker, l.machine.Params(), job.Done())
}

// restart continues the run with a trainer that has attached after dismissTrainer.
func (l *loop) restart() {
	if l.stopReason != "" {
		return
	}
	l.step(consensus.Restart{})
	rewired, err := l.rewire()
	if err != nil {
		l.stopReason, l.err = reasonStopped, err
		return
	}
	l.step(rewired)
}
