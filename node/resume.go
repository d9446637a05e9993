package node

import (
	"fmt"
	"path/filepath"

	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
)

// resume restores the machine from the newest usable checkpoint, or creates one if there is none.
func (n *Node) resume(c lifecycle.Config) (*lifecycle.Machine, error) {
	if n.store == nil {
		return lifecycle.New(c)
	}
	if n.options.Fresh {
		if count, err := n.store.PutAside(); err != nil {
			return nil, err
		} else if count > 0 {
			n.options.Say("fresh      this peer starts anew; its earlier checkpoints are now in %s",
				filepath.Join(string(n.config.Checkpoint.Dir), "aside-*"))
		}
	}
	want := checkpoint.Wanted{Run: n.config.Run, Peer: string(n.ID()), Signature: n.model.Signature().Hash().String()}
	n.store.Exec = n.options.Command("exec")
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
		var machine *lifecycle.Machine
		if loaded == nil {
			machine, err = lifecycle.New(c)
		} else if machine, err = n.restore(c, loaded); err != nil {
			n.store.Refuse(loaded.Name, err)
			if restoreErr == nil {
				restoreErr = fmt.Errorf("resume from %s: %w; --fresh starts anew", loaded.Name, err)
			}
			continue
		}
		for _, s := range skipped {
			notice.Storage.Sayf(n.options.Say, "", "%s", s)
		}
		if loaded != nil {
			n.options.Say("resumed    %s at step %d, round %d", loaded.Name, machine.Steps(), machine.Round())
		} else if len(skipped) > 0 {
			notice.Storage.Sayf(n.options.Say, "warning",
				"no checkpoint is usable, so this peer fetches the run's model or begins a new one; "+
					"the skipped ones stay in %s, and the next checkpoint puts them aside", n.config.Checkpoint.Dir)
		}
		return machine, err
	}
}

// newestCheckpoint returns this peer's newest intact checkpoint, whatever its model, or nil.
func (n *Node) newestCheckpoint() (*checkpoint.Loaded, error) {
	loaded, _, err := n.store.Latest(checkpoint.Wanted{Run: n.config.Run, Peer: string(n.ID())})
	return loaded, err
}

func (n *Node) restore(c lifecycle.Config, loaded *checkpoint.Loaded) (*lifecycle.Machine, error) {
	s, err := n.snapshotFormat().Decode(loaded, n.store.Spool())
	if err != nil {
		return nil, err
	}
	if err := n.worker.Restore(s.Trainer); err != nil {
		return nil, err
	}
	if loaded.Manifest.Moved && s.Machine.Ending != nil { // they will not confirm the final model
		s.Machine.Ending.Partners = nil
	}
	if s.Machine.Lineage == nil {
		c.Signs = n.signs(loaded)
	}
	return lifecycle.Restore(c, s.Machine)
}
