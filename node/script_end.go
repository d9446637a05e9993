package node

import "github.com/starling-ml/starling/consensus"

// dismissTrainer gives a trainer that has ended normally the final model, and saves a checkpoint. The script may go on
// to evaluate, fail or attach again, so the run does not end yet. Meanwhile the peer has no links.
func (l *loop) dismissTrainer() {
	l.trainerDone = false
	l.onMembersChanged()
	l.external.SetPosition(l.machine.Steps(), l.machine.Round(), nil)
	var startSave func()
	if l.store != nil && l.machine.Steps() > 0 {
		startSave = l.requestSave()
	}
	job, _ := l.machine.Job()
	l.external.Dismiss(l.worker, l.machine.Params(), job.Done())
	if l.awaitSaves(); startSave != nil { // the script does not wait for either checkpoint to reach the disk
		startSave()
		l.endSaved = true
	}
}

// restart continues the run with a trainer that has attached after dismissTrainer.
func (l *loop) restart() {
	if l.stopReason != "" {
		return
	}
	l.endSaved = false
	l.external.Continue()
	l.step(consensus.Restart{})
	l.updateProgress()
	rewired, err := l.rewire()
	if err != nil {
		l.stopReason, l.err = reasonStopped, err
		return
	}
	l.step(rewired)
}
