package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/starling-ml/starling/node/checkpoint"
)

// saveScriptResult applies the tensors that the script changed after its last step to the final checkpoint. The script
// may write them until it exits, long after that checkpoint was saved. If its loop was interrupted, the checkpoint
// must stay the state from which that continues.
func (l *loop) saveScriptResult(interrupted bool) error {
	path := l.external.ResultPath()
	defer os.Remove(path)
	if interrupted {
		return nil
	}
	changes, err := checkpoint.IndexModel(path)
	if errors.Is(err, fs.ErrNotExist) || l.store == nil || l.err != nil || l.stopReason == reasonKilled {
		return nil
	}
	var loaded *checkpoint.Loaded
	if err == nil {
		loaded, err = l.newestCheckpoint()
	}
	if err == nil {
		if loaded == nil || loaded.Manifest.Steps != l.machine.Steps() {
			return nil
		}
		err = l.snapshotFormat().Amend(l.store, loaded, changes)
		l.sayStoreWarnings()
	}
	if err != nil {
		return fmt.Errorf("%w: save what the script changed after its last step: %w; the checkpoint is as it was before",
			ErrStorage, err)
	}
	l.options.Say("checkpoint %s now holds the weights that the script ended with", loaded.Name)
	return nil
}

// interruptsLoop reports whether the script is still in a loop that has yet to reach its total.
func (l *loop) interruptsLoop() bool {
	return l.external.HasTrainer() && l.machine.Position() < float64(l.external.Total())
}
