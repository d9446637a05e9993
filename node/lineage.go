package node

import (
	"errors"
	"io"
	"path/filepath"
	"strconv"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/wire"
)

// newLineage returns the identity of the initial parameters. Those of a script get a new one at every start, even if
// the script sets a seed: two models that were trained apart from the same weights may still have a useless average.
func (n *Node) newLineage() uint64 {
	if n.model.InitialHash != (wire.Hash{}) {
		return seed.Derive(0, n.model.InitialHash.String())
	}
	return seed.Derive(0, string(n.ID()), strconv.FormatInt(n.origin.UnixNano(), 10))
}

// signs returns lifecycle.Config.Signs for a checkpoint of an earlier release, or 0.
func (n *Node) signs(loaded *checkpoint.Loaded) (signs uint64) {
	index, err := checkpoint.IndexModel(filepath.Join(string(n.config.Checkpoint.Dir), loaded.Name, checkpoint.ModelFile))
	if err == nil {
		signs, err = n.model.Signs(func(i int, w io.Writer) error { return index.Copy(n.model.Specs[i], w) })
	}
	if err != nil {
		n.options.Log.Warn("read the signs of the checkpoint", zap.Error(err))
		return 0
	}
	return signs | 1 // never 0, even if all are positive
}

// keeper tracks the checkpoint of a model that the peer gives up.
type keeper struct {
	keepDue    func() // begins to write it, once no other checkpoint is in progress; nil if there is none
	nothingNew bool   // the peer has not trained since it last gave up a model
}

// onMet reports a link that stays unused, and keeps the model if the peer gives it up.
func (l *loop) onMet(e consensus.Met) {
	l.report.Met(e)
	if e.Verdict == protocol.Take && l.store != nil && l.keepDue == nil && !l.nothingNew {
		l.keepModel(e.Own.ID != e.Theirs.ID || e.Own.Solitary)
	}
}

// keepModel saves the model in the background and archives that checkpoint.
func (l *loop) keepModel(permanent bool) {
	keep := func() {
		if path, err := l.store.Keep(permanent); err != nil {
			notice.Storage.Sayf(l.options.Say, "kept",
				"no copy of the earlier model: %v; the next checkpoint puts that one aside", err)
		} else if path != "" {
			l.options.Say("kept       this peer's earlier model is in %s", path)
		}
	}
	l.keepDue, l.nothingNew = keep, true
	if l.stepped && l.hasModel() {
		write := l.prepareSave(l.machine.Checkpoint())
		if l.external != nil {
			l.external.CaptureFirst()
		}
		l.keepDue = func() {
			l.saving, l.savingShared = true, false
			l.store.SetRate(0)
			go func() {
				r := write()
				keep() // the previous checkpoint, if this one has failed
				l.saved <- r
			}()
		}
	}
	l.startKeep()
}

// startKeep begins to keep a model, if that is due and no other checkpoint is in progress.
func (l *loop) startKeep() {
	if start := l.keepDue; start != nil && !l.saving {
		l.keepDue = nil
		start()
	}
}

// awaitSaves waits for the checkpoint in progress, and for that of keepModel.
func (l *loop) awaitSaves() {
	l.awaitSave()
	l.startKeep()
	l.awaitSave()
}

// errStranded ends a peer whose donors have left in the middle of a transfer.
var errStranded = errors.New("this peer has only a part of the run's model, and no peer has sent the rest: " +
	"start a peer that has the model, and run this command again")

func (l *loop) onStranded() {
	if l.stopReason == "" {
		l.stopReason, l.err = reasonStopped, errStranded
	}
}
