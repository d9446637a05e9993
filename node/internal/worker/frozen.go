package worker

import (
	"hash/maphash"
	"io"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// stageFrozen returns a file with the frozen tensors and their checksum, or nil if they are small. It reuses the saved
// file unless the script has changed them, as it does with a moving average or a target network.
func (e *External) stageFrozen() (*checkpoint.Staged, uint64, error) {
	if !e.model.LargeFrozen() {
		return nil, 0, nil
	}
	sum, err := e.sumFrozen(e.trainer.ReadTensor)
	if err != nil {
		return nil, 0, err
	}
	if e.saved.Frozen != nil && sum == e.savedFrozenSum() {
		return e.saved.Frozen.Retain(), sum, nil
	}
	file, err := e.writeTensors(e.spool, isFrozen)
	return file, sum, err
}

// savedFrozenSum returns the checksum of the saved frozen tensors, or 0 if they cannot be read.
func (e *External) savedFrozenSum() uint64 {
	if e.saved.FrozenSum != 0 {
		return e.saved.FrozenSum
	}
	index, err := checkpoint.NewIndex(e.saved.Frozen)
	if err != nil {
		return 0
	}
	sum, _ := e.sumFrozen(func(i int, w io.Writer) error { return index.Copy(e.trainer.Model().Specs[i], w) })
	return sum
}

var checksumSeed = maphash.MakeSeed()

// sumFrozen returns a checksum of the frozen tensors that the trainer declares. It is valid within this process.
func (e *External) sumFrozen(read model.Tensors) (uint64, error) {
	var h maphash.Hash
	h.SetSeed(checksumSeed)
	for i, s := range e.trainer.Model().Specs {
		if isFrozen(s) {
			if err := read(i, &h); err != nil {
				return 0, err
			}
		}
	}
	return h.Sum64(), nil
}

// Identity returns the identity for a checkpoint.
func (e *External) Identity() tensor.Identity {
	id := e.model.Identity
	id.Settings, id.Samples = *e.settings.Load(), e.samples.Load()
	return id
}

// addSettings adopts the settings of a trainer that has all those of the run. A run that began without some, such as
// the class labels, compares them with other peers from its next start.
func (e *External) addSettings(settings map[string]string) {
	for key := range *e.settings.Load() {
		if settings[key] == "" {
			return
		}
	}
	e.settings.Store(&settings)
}

// noteSamples records the samples of a later trainer for the next start, because the neighbours have the first number.
func (e *External) noteSamples(samples uint64) {
	if e.samples.Swap(samples) != samples && samples != e.model.Samples {
		notice.Warning.Sayf(e.say, "warning",
			"the script declares %d samples, and this agent began with %d: the new number counts once the "+
				"agent has saved a checkpoint and is started again", samples, e.model.Samples)
	}
}

// checkFrozen compares the frozen tensors of a new trainer with those that the run began with. It refuses the trainer
// if one differs and there is no saved copy to replace it.
func (e *External) checkFrozen() error {
	hashes, err := model.HashFrozen(e.trainer.Model().Specs, e.trainer.ReadTensor)
	if err != nil {
		return err
	}
	held := tensor.Positions(e.model.Specs)
	_, resumed := e.trainer.Resumed()
	for _, t := range e.model.FullIdentity().Base { // begins with those that are not held
		_, saved := held[t.Name]
		switch hash, declared := hashes[t.Name]; {
		case !declared || hash == t.Hash || saved && resumed:
		case !saved:
			return e.trainer.Refuse(remote.CodeModel,
				"%q differs from the frozen base of the run: load the same base, or start anew with --fresh", t.Name)
		case e.saved.Tensors == nil && e.initial == nil:
			return e.trainer.Refuse(remote.CodeValues,
				"%q is frozen but has changed, and no copy was saved yet: restart the agent", t.Name)
		default:
			notice.Warning.Sayf(e.say, "trainer",
				"%q is frozen but has changed: keeping the saved values; --fresh starts anew", t.Name)
			return nil
		}
	}
	return nil
}
