package node

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/capacity"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/node/internal/snapshot"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
)

// saver tracks the checkpoint that is being written in the background.
type saver struct {
	saved      chan saveResult
	saving     bool
	reserved   <-chan struct{} // closed when the files of the next checkpoint are ready; nil unless one is due
	saveFailed bool            // the last attempt failed
	nextSave   time.Time       // no periodic checkpoint begins before it
	lastPause  time.Duration   // of the last large checkpoint
	stretched  bool            // the user was told that it exceeds checkpoint.every
	firstDue   time.Time       // when the first periodic checkpoint was due
	endSaved   bool            // the last checkpoint is that of dismissTrainer, and the peer has not trained since

	// See onAlone.
	sharedDue, savingShared bool
	sharedStep              uint64
	sharedPath              string
}

// saveResult is the outcome of writing a checkpoint.
type saveResult struct {
	event observe.Checkpoint
	name  string
	pause time.Duration // of training; 0 unless the checkpoint is large
	err   error
}

const (
	// saveRate bounds the bytes per second that a periodic checkpoint hashes and writes to the disk.
	saveRate = 200e6
	// pauseFactor is the least ratio of the time between two large checkpoints to the pause that one causes.
	pauseFactor = 200
	// maxFirstInterval bounds the interval that follows from a single pause.
	maxFirstInterval = 15 * time.Minute
	// pausePerParam is the expected pause before one was measured: a weight and two moments of Adam, at 2 GB/s.
	pausePerParam = 6 * time.Nanosecond
)

// intervalAfter returns the least time until the next checkpoint. It goes by the shorter of the last two pauses, so
// that a process that was suspended during one does not go without checkpoints for days.
func (s *saver) intervalAfter(pause time.Duration) time.Duration {
	last := cmp.Or(s.lastPause, maxFirstInterval/pauseFactor)
	s.lastPause = pause
	return pauseFactor * min(pause, last)
}

func (n *Node) openStore() (err error) {
	if n.config.Checkpoint.Dir == "" {
		return nil
	}
	n.store, err = checkpoint.Open(string(n.config.Checkpoint.Dir), n.config.Checkpoint.Keep)
	if err != nil {
		return fmt.Errorf("checkpoint.dir: %w", err)
	}
	n.store.SetMakeRoom(true) // for the state of a trainer that ends; see startSave
	if n.options.Hold != nil {
		n.store.SetHolder(n.options.Hold)
	}
	n.sayStoreWarnings()
	return nil
}

// checkSpace warns as soon as the model is known if two checkpoints may not fit on the disk. A new one is complete
// before an old one is deleted.
func (n *Node) checkSpace() error {
	dir := string(n.config.Checkpoint.Dir)
	needed := 4 * int64(n.model.Params)
	if n.external != nil { // the two moments of Adam
		needed *= 3
	}
	if !n.model.Resumed {
		needed *= 2
	}
	if free := capacity.Space(dir); n.store != nil && free < needed {
		notice.Storage.Sayf(n.options.Say, "storage",
			"its disk has %s free, and checkpoints may need %s: free some space in %s",
			checkpoint.Size(free), checkpoint.Size(needed), dir)
	}
	return nil
}

// sayStoreWarnings prints what the store has newly found out about its file system.
func (n *Node) sayStoreWarnings() {
	for _, text := range n.store.Warnings() {
		notice.Warning.Sayf(n.options.Say, "storage", "%s", text)
	}
}

func (n *Node) snapshotFormat() snapshot.Format {
	return snapshot.Format{
		Run: n.config.Run, Model: n.model, Task: n.task,
		Shards: n.recipeOptions().Shards, Samples: n.pool().Samples,
	}
}

// saveAllowed reports whether a periodic checkpoint may begin. If not, the machine asks again after its interval.
func (l *loop) saveAllowed() bool {
	now := time.Now()
	if l.saving || l.reserved != nil || !l.hasModel() || now.Before(l.nextSave) {
		return false
	}
	if l.external == nil || !l.model.Large() || !l.nextSave.IsZero() {
		return true
	}
	job, _ := l.machine.Job()
	return job.Total == 0 || !l.endsSoon(now, time.Duration(job.Remaining), l.model.Params, l.report.SharesBatches())
}

// endsSoon reports whether the final checkpoint can replace the first periodic one. That is so if the run ends within
// the interval that would follow the first, so a crash loses no more work than it may at any later time. If other
// peers have the same state, only a crash of all would lose any, and the longest such interval applies.
func (s *saver) endsSoon(now time.Time, remaining time.Duration, params int, isReplicated bool) bool {
	if s.firstDue.IsZero() {
		s.firstDue = now
	}
	interval := maxFirstInterval
	if !isReplicated {
		interval = min(pauseFactor*pausePerParam*time.Duration(params), interval)
	}
	return now.Add(remaining).Before(s.firstDue.Add(interval))
}

// onSaveDue starts a periodic checkpoint. For a large model that is trained in place, it first prepares the files.
func (l *loop) onSaveDue() {
	switch {
	case !l.trains() || !l.saveAllowed():
	case l.model.InPlace && l.model.Large():
		l.reserved = l.external.Reserve()
	default:
		l.startSave()
	}
}

// saveBeforeBlock starts a checkpoint that waits for the beginning of a block.
func (l *loop) saveBeforeBlock() {
	due := l.sharedDue
	select {
	case <-l.reserved:
		l.reserved, due = nil, due || l.hasModel()
	default:
	}
	if due && !l.saving {
		l.startSave()
	}
}

// startSave writes a checkpoint in the background while training continues. None may be in progress. On a full disk it
// deletes no older checkpoint: whatever has filled the disk would take that space, and leave none for the last model.
func (l *loop) startSave() {
	l.store.SetMakeRoom(false)
	l.requestState()()
}

// requestSave is requestState for the last checkpoint of a trainer.
func (l *loop) requestSave() (start func()) {
	l.store.SetMakeRoom(true)
	return l.requestState()
}

// requestState asks for the state of a checkpoint. The returned function writes it in the background, and must be
// called once no other checkpoint is in progress.
func (l *loop) requestState() (start func()) {
	shared := l.sharedDue
	if l.sharedDue = false; shared {
		l.sharedStep = l.machine.Steps()
	}
	write := l.prepareSave(l.machine.Checkpoint())
	return func() {
		l.store.SetRate(saveRate)
		l.saving, l.savingShared = true, shared
		go func() { l.saved <- write() }()
	}
}

// onAlone begins to keep the shared model, if the machine asks for that.
func (l *loop) onAlone(e consensus.Alone) {
	if l.sharedPath = ""; e.Keep && l.store != nil && l.trains() {
		l.sharedDue = true
		l.store.SetRate(0) // an earlier checkpoint must not delay it
	}
}

// awaitSave lifts the rate limit and waits for the checkpoint in progress, if any.
func (l *loop) awaitSave() {
	if l.store != nil {
		l.store.SetRate(0)
	}
	if l.saving {
		l.onSaved(<-l.saved)
	}
}

func (l *loop) onSaved(r saveResult) {
	l.store.SetMakeRoom(true)
	wait := l.intervalAfter(r.pause)
	l.saving, l.nextSave = false, time.Now().Add(wait)
	l.endSaved = l.endSaved && r.err == nil
	if errors.Is(r.err, worker.ErrLost) {
		return
	}
	if l.savingShared && r.err == nil {
		l.sharedPath = filepath.Join(string(l.config.Checkpoint.Dir), r.name)
	}
	if wait > 2*l.config.Checkpoint.Every.Std()+time.Second && !l.stretched && l.trains() && !l.idle() {
		l.stretched = true
		l.options.Say("checkpoint the next one is in %s, so that checkpoints pause training for at most 0.5 %% of the time",
			wait.Round(time.Second))
	}
	done := r.event
	l.meter.Emit(l.now(), done)
	switch failed := done.Outcome != "ok"; {
	case failed && !l.saveFailed: // report only the first failure in a row
		notice.Storage.Sayf(l.options.Say, "", "%s; %s", done.Error, saveHint(r.err))
	case !failed && l.saveFailed:
		l.options.Say("checkpoint step %d saved in %s: recovered", done.Step, l.config.Checkpoint.Dir)
	}
	l.saveFailed = done.Outcome != "ok"
}

func (l *loop) finalSave() error {
	if l.store == nil || l.machine.Steps() == 0 || l.alreadyFinished {
		return nil
	}
	if !l.hasModel() {
		notice.Storage.Sayf(l.options.Say, "",
			"checkpoint none at step %d: this peer does not have the whole model; earlier checkpoints remain",
			l.machine.Steps())
		return nil
	}
	if l.endSaved {
		l.saySaved()
		return nil
	}
	state, params := l.machine.Checkpoint()
	r := l.prepareSave(state, params)()
	if errors.Is(r.err, worker.ErrLost) {
		if l.stopReason == script.ReasonDone {
			return fmt.Errorf("%w: no checkpoint at step %d: %w; call mesh.close() before the script exits",
				ErrStorage, state.Steps, worker.ErrLost)
		}
		notice.Storage.Sayf(l.options.Say, "", "checkpoint none at step %d: %v", state.Steps, worker.ErrLost)
		return nil
	}
	l.meter.Emit(l.now(), r.event)
	switch {
	case errors.Is(r.err, worker.ErrUnusable):
		l.err = &divergenceError{step: state.Steps, cause: r.err}
		return l.err
	case r.err != nil:
		return fmt.Errorf("%w: %s", ErrStorage, r.event.Error)
	}
	l.saySaved()
	return nil
}

func (l *loop) saySaved() {
	l.options.Say("checkpoint step %d saved in %s", l.machine.Steps(), l.config.Checkpoint.Dir)
}

// prepareSave captures the rest of the peer's state and returns a function that writes the checkpoint. That function
// may wait for the trainer and the disk, and may run on any goroutine.
func (l *loop) prepareSave(state consensus.State, params []float32) func() saveResult {
	format, manifest := l.snapshotFormat(), l.manifest(state)
	trainerState := l.worker.State()
	return func() (r saveResult) {
		began := time.Now()
		trainer, err := trainerState()
		defer trainer.Release()
		if format.Model.Large() || trainer.Data.Size()+trainer.Tensors.Size() >= model.LargeBytes {
			r.pause = trainer.Pause
		}
		var saved checkpoint.Saved
		if err != nil {
			r.err = fmt.Errorf("checkpoint failed: %w", err)
		} else {
			if format.Model.Large() || l.spaceIsShort(state) {
				snapshot.Trim(state)
			}
			s := snapshot.Snapshot{Machine: state, Model: params, Trainer: trainer}
			saved, r.err = format.Save(l.store, manifest, s)
		}
		l.sayStoreWarnings()
		r.name, r.event = saved.Name, observe.Checkpoint{
			Step: state.Steps, Outcome: "ok", Bytes: saved.Bytes, Took: observe.Number(time.Since(began).Seconds()),
		}
		if r.err != nil {
			r.event.Outcome, r.event.Error = "failed", r.err.Error()
		}
		return r
	}
}

// spaceIsShort reports whether the disk may be too full for a checkpoint with all vectors of s.
func (n *Node) spaceIsShort(s consensus.State) bool {
	const smallFiles = 64 << 10
	return capacity.Space(string(n.config.Checkpoint.Dir)) < 4*int64(n.model.Params)*int64(len(s.Vectors)+1)+smallFiles
}

func (l *loop) manifest(s consensus.State) checkpoint.Manifest {
	m := checkpoint.Manifest{
		Run: l.config.Run, Peer: string(l.ID()), Signature: l.model.Signature().Hash().String(),
		Recipe: string(l.config.Train.Recipe), Seed: l.config.Train.Seed, Round: s.Round, Steps: s.Steps,
		Shared: l.sharedStep > 0 && l.sharedStep == s.Steps,
	}
	if l.task != nil {
		m.Terms, m.Loss = l.task.Terms(), l.evaluator.lastLoss
	} else if loss := float64(s.Loss); loss > 0 { // no held-out samples: rank by training loss
		m.Loss = &loss
	}
	if l.external != nil {
		m.Tensors, m.Frozen, m.Identity = l.model.Specs, l.model.Frozen, l.external.Identity()
	}
	return m
}

// saveHint suggests a remedy for a failed checkpoint.
func saveHint(err error) string {
	switch {
	case errors.Is(err, worker.ErrUnusable):
		return "the previous checkpoint remains"
	case disk.Full(err):
		return "training continues; free some space or set checkpoint.dir"
	}
	return "training continues; look at checkpoint.dir"
}
