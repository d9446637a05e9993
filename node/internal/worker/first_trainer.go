package worker

import (
	"context"
	"fmt"

	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
)

// AwaitModel waits for the first trainer and returns its model, which later trainers must match.
func (e *External) AwaitModel() (*model.Model, error) {
	if e.script != nil {
		e.script.SetResumed(false)
	}
	t, err := e.awaitFirst()
	if err != nil {
		return nil, err
	}
	e.attach(t)
	e.setModel(&model.Model{Layout: t.Model(), Identity: t.Identity(), Source: "the script's model"})
	return e.model, e.describe()
}

// AwaitTrainer waits for the first trainer, after ExpectModel. The first block gives it the state of the checkpoint.
func (e *External) AwaitTrainer() (err error) {
	if e.early, err = e.awaitFirst(); err == nil {
		e.noteBuffers(e.early)
		e.model.Samples = e.early.Identity().Samples
		e.samples.Store(e.model.Samples)
	}
	return err
}

func (e *External) awaitFirst() (*remote.Trainer, error) {
	if e.script != nil {
		e.say("trainer    started %s; this peer joins the run once the script has built its model", e.script)
	}
	select {
	case t := <-e.listener.Trainers():
		return t, nil
	case exit := <-e.script.Exited():
		if exit.Err == nil {
			exit.Err = fmt.Errorf("%w: %s %w: call starling.wrap in it (docs/PYTORCH.md), or attach "+
				"as docs/reference/TRAINER.md says; run a command that only evaluates without Starling",
				script.ErrFailed, e.script, sequence.ErrUnattached)
		}
		return nil, exit.Err
	case <-e.cancel:
		return nil, context.Canceled
	}
}
