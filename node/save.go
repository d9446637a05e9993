package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/snapshot"
	"github.com/starling-ml/starling/observe"
)

// saver tracks the checkpoint that is being written in the background.
type saver struct {
	saved      chan observe.Checkpoint
	saving     bool
	saveFailed bool // the last attempt failed
}

func (n *Node) openStore() (err error) {
	if n.config.Checkpoint.Dir == "" {
		return nil
	}
	n.store, err = checkpoint.Open(string(n.config.Checkpoint.Dir), n.config.Checkpoint.Keep)
	if err != nil {
		return fmt.Errorf("checkpoint.dir: %w", err)
	}
	return nil
}

func (n *Node) snapshotFormat() snapshot.Format {
	return snapshot.Format{
		Run: n.config.Run, Model: n.model, Task: n.task,
		Shards: n.recipeOptions().Shards, Samples: n.pool().Samples,
	}
}

// startSave writes a checkpoint in the background. It does nothing while one is being written; the machine asks again
// after its interval.
func (l *loop) startSave() {
	if l.saving {
		return
	}
	write := l.prepareSave(l.machine.State(), l.retention.Model(l.machine.Params()))
	l.saving = true
	go func() { l.saved <- write() }()
}

func (l *loop) onSaved(done observe.Checkpoint) {
	l.saving = false
	l.meter.Emit(l.now(), done)
	switch failed := done.Outcome != "ok"; {
	case failed && !l.saveFailed: // report only the first failure in a row
		l.options.Say("%s; %s", done.Error, diskHint(done.Error))
	case !failed && l.saveFailed:
		l.options.Say("checkpoint step %d saved in %s: recovered", done.Step, l.config.Checkpoint.Dir)
	}
	l.saveFailed = done.Outcome != "ok"
}

func (l *loop) finalSave(params []float32) error {
	if l.store == nil || l.machine.Steps() == 0 || l.alreadyFinished {
		return nil
	}
	state := l.machine.State()
	state.Vectors[snapshot.EstimateVector] = params
	done := l.prepareSave(state, params)()
	l.meter.Emit(l.now(), done)
	if done.Outcome != "ok" {
		return fmt.Errorf("%w: %s", ErrStorage, done.Error)
	}
	l.options.Say("checkpoint step %d saved in %s", done.Step, l.config.Checkpoint.Dir)
	return nil
}

// prepareSave captures the rest of the peer's state and returns a function that writes the checkpoint. That function
// may wait for the trainer and the disk, and may run on any goroutine.
func (l *loop) prepareSave(state consensus.State, params []float32) func() observe.Checkpoint {
	format, manifest := l.snapshotFormat(), l.manifest(state)
	retained, trainerState := l.retention.Save(state.Vectors), l.worker.State()
	write := func() (checkpoint.Saved, error) {
		trainer, err := trainerState()
		if err != nil {
			return checkpoint.Saved{}, err
		}
		files, err := format.Encode(snapshot.Snapshot{Machine: state, Model: params, Trainer: trainer})
		if err != nil {
			return checkpoint.Saved{}, err
		}
		return l.store.Save(manifest, append(files, retained...)...)
	}
	return func() observe.Checkpoint {
		began := time.Now()
		saved, err := write()
		done := observe.Checkpoint{
			Step: state.Steps, Outcome: "ok", Bytes: saved.Bytes, Took: observe.Number(time.Since(began).Seconds()),
		}
		if err != nil {
			done.Outcome, done.Error = "failed", err.Error()
		}
		return done
	}
}

func (l *loop) manifest(s consensus.State) checkpoint.Manifest {
	m := checkpoint.Manifest{
		Run: l.config.Run, Peer: string(l.ID()), Signature: l.model.Signature().Hash().String(),
		Recipe: string(l.config.Train.Recipe), Seed: l.config.Train.Seed, Round: s.Round, Steps: s.Steps,
	}
	if l.task != nil {
		m.Terms, m.Loss = l.task.Terms(), l.evaluator.lastLoss
	} else if loss := float64(s.Loss); loss > 0 { // no held-out samples: rank by training loss
		m.Loss = &loss
	}
	if l.external != nil {
		m.Tensors, m.Frozen = l.model.Specs, l.model.Frozen
	}
	return m
}

// resume restores the machine from the newest usable checkpoint, or creates one if there is none.
func (n *Node) resume(c consensus.Config) (*consensus.Machine, error) {
	if n.store == nil {
		return consensus.New(c)
	}
	if n.options.Fresh {
		if count, err := n.store.PutAside(); err != nil {
			return nil, err
		} else if count > 0 {
			n.options.Say("fresh      %d earlier checkpoints were put aside", count)
		}
	}
	want := checkpoint.Wanted{Run: n.config.Run, Peer: string(n.ID()), Signature: n.model.Signature().Hash().String()}
	if n.task != nil {
		want.Terms = n.task.Terms()
	}
	var restoreErr error // of the newest checkpoint that is intact but cannot be restored
	for {
		loaded, skipped, err := n.store.Latest(want)
		if restoreErr != nil && loaded == nil {
			return nil, restoreErr
		}
		if err != nil {
			return nil, err
		}
		var machine *consensus.Machine
		if loaded == nil {
			machine, err = consensus.New(c)
		} else if machine, err = n.restore(c, loaded); err != nil {
			n.store.Refuse(loaded.Name, err)
			if restoreErr == nil {
				restoreErr = fmt.Errorf("resume from %s: %w; --fresh starts anew", loaded.Name, err)
			}
			continue
		}
		for _, s := range skipped {
			n.options.Say("%s", s)
		}
		if loaded != nil {
			n.joining = false
			n.options.Say("resumed    %s at step %d, round %d", loaded.Name, machine.Steps(), machine.Round())
		}
		return machine, err
	}
}

// diskHint suggests a remedy for a failed checkpoint.
func diskHint(text string) string {
	if strings.Contains(text, "no space left") {
		return "training continues; free some space or set checkpoint.dir"
	}
	return "training continues; look at checkpoint.dir"
}

func (n *Node) restore(c consensus.Config, loaded *checkpoint.Loaded) (*consensus.Machine, error) {
	s, err := n.snapshotFormat().Decode(loaded)
	if err != nil {
		return nil, err
	}
	if err := n.worker.Restore(s.Trainer); err != nil {
		return nil, err
	}
	c.Join = false
	machine, err := consensus.Restore(c, s.Machine)
	if err != nil {
		return nil, err
	}
	return machine, n.retention.Load(loaded, s.Machine.Vectors)
}
