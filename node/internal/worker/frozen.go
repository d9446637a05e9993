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
func (d *driver) stageFrozen() (*checkpoint.Staged, uint64, error) {
	if !d.model.LargeFrozen() {
		return nil, 0, nil
	}
	sum, err := d.sumFrozen(d.trainer.ReadTensor)
	if err != nil {
		return nil, 0, err
	}
	if d.saved.Frozen != nil && sum == d.savedFrozenSum() {
		return d.saved.Frozen.Retain(), sum, nil
	}
	file, err := d.writeTensors(d.spool, isFrozen)
	return file, sum, err
}

// savedFrozenSum returns the checksum of the saved frozen tensors, or 0 if they cannot be read.
func (d *driver) savedFrozenSum() uint64 {
	if d.saved.FrozenSum != 0 {
		return d.saved.FrozenSum
	}
	index, err := checkpoint.NewIndex(d.saved.Frozen)
	if err != nil {
		return 0
	}
	sum, _ := d.sumFrozen(func(i int, w io.Writer) error { return index.Copy(d.trainer.Model().Specs[i], w) })
	return sum
}

var checksumSeed = maphash.MakeSeed()

// sumFrozen returns a checksum of the frozen tensors that the trainer declares. It is valid within this process.
func (d *driver) sumFrozen(read model.Tensors) (uint64, error) {
	var h maphash.Hash
	h.SetSeed(checksumSeed)
	for i, s := range d.trainer.Model().Specs {
		if isFrozen(s) {
			if err := read(i, &h); err != nil {
				return 0, err
			}
		}
	}
	return h.Sum64(), nil
}

// noteSamples records the samples of a later trainer for the next start, because the neighbours have the first number.
func (d *driver) noteSamples(samples uint64) {
	if d.declared.samples.Swap(samples) != samples && samples != d.model.Samples {
		notice.Warning.Sayf(d.say, "warning",
			"the script declares %d samples, and this agent began with %d: the new number counts once the "+
				"agent has saved a checkpoint and is started again", samples, d.model.Samples)
	}
}

// checkFrozen compares the frozen tensors of a new trainer with those that the run began with. It refuses the trainer
// if one differs and there is no saved copy to replace it.
func (d *driver) checkFrozen() error {
	hashes, err := model.HashFrozen(d.trainer.Model().Specs, d.trainer.ReadTensor)
	if err != nil {
		return err
	}
	held := tensor.Positions(d.model.Specs)
	_, resumed := d.trainer.Resumed()
	for _, t := range d.model.FullIdentity().Base { // begins with those that are not held
		_, saved := held[t.Name]
		switch hash, declared := hashes[t.Name]; {
		case !declared || hash == t.Hash || saved && resumed:
		case !saved:
			return d.trainer.Refuse(remote.CodeModel,
				"%q differs from the frozen base of the run: load the same base, or start anew with --fresh", t.Name)
		case d.saved.Tensors == nil && d.initial == nil:
			return d.trainer.Refuse(remote.CodeValues,
				"%q is frozen but has changed, and no copy was saved yet: restart the agent", t.Name)
		default:
			notice.Warning.Sayf(d.say, "trainer",
				"%q is frozen but has changed: keeping the saved values; --fresh starts anew", t.Name)
			return nil
		}
	}
	return nil
}
