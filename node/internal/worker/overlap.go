package worker

import (
	"runtime"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

func (p *inPlace) overlap(a consensus.Access) consensus.Accessed {
	if p.trainer == nil || !p.trainer.Readable() || !p.swaps.watching() || p.lost || p.signals.diverged.Load() {
		return busy(a)
	}
	p.swaps.observe(p.trainer)
	began := time.Now()
	var done consensus.Accessed
	// After an error, the remaining tasks have FaultBusy. If the trainer has gone, the turn reports that.
	_ = p.trainer.Batch(p.rangesOf(a.Tasks), func() (err error) {
		done, err = p.store.Run(p.retention.Watch(p.trainer, protocol.Anchoring{}), a)
		return err
	})
	p.coding += time.Since(began)
	p.swaps.observe(p.trainer)
	return done
}

// takeSlowdown returns the time that tasks have added to the block that has ended. They use one core. A trainer whose
// parameters are in shared memory computes on the processor, and by default on all cores.
func (p *inPlace) takeSlowdown() consensus.Duration {
	coding := p.coding
	p.coding = 0
	if !p.trainer.SharesMemory() {
		return 0
	}
	return consensus.Duration(coding) / consensus.Duration(runtime.NumCPU())
}

// busy leaves all tasks of an Access to the turn.
func busy(a consensus.Access) consensus.Accessed {
	outcomes := slices.Repeat([]protocol.Outcome{{Fault: protocol.FaultBusy}}, len(a.Tasks))
	return consensus.Accessed{Number: a.Number, Outcomes: outcomes}
}

// staysReadable ends a block, and reports whether tasks may run during the next.
func (p *inPlace) staysReadable() bool {
	if p.swaps.endBlock(p.trainer) {
		p.say("trainer    holds other values in its parameters during a step, so the agent now reads them only between steps")
	}
	return p.trainer.Readable() && !p.swaps.found
}
