package worker

import (
	"context"
	"fmt"

	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train/remote"
)

func (d *driver) awaitModel() (*model.Model, error) {
	if d.script != nil {
		d.script.SetResumed(false)
	}
	t, err := d.awaitFirst()
	if err != nil {
		return nil, err
	}
	d.attach(t)
	d.setModel(&model.Model{Layout: t.Model(), Identity: t.Identity(), Source: "the script's model"})
	return d.model, d.describe()
}

func (d *driver) awaitEarly() (err error) {
	if d.early, err = d.awaitFirst(); err == nil {
		d.declared.noteBuffers(d.early)
		d.model.Samples = d.early.Identity().Samples
		d.declared.samples.Store(d.model.Samples)
	}
	return err
}

func (d *driver) awaitFirst() (*remote.Trainer, error) {
	if d.script != nil {
		d.say("trainer    started %s; this peer joins the run once the script has built its model", d.script)
	}
	select {
	case t := <-d.listener.Trainers():
		return t, nil
	case exit := <-d.script.Exited():
		if exit.Err == nil {
			exit.Err = fmt.Errorf("%w: %s %w: call starling.wrap in it (docs/PYTORCH.md), or attach "+
				"as docs/reference/TRAINER.md says; run a command that only evaluates without Starling",
				script.ErrFailed, d.script, sequence.ErrUnattached)
		}
		return nil, exit.Err
	case <-d.cancel:
		return nil, context.Canceled
	}
}
