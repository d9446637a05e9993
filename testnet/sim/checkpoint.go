package sim

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
)

// checkpoint is what survives a kill.
type checkpoint struct {
	state   consensus.State
	trainer []byte
}

// save takes a checkpoint of a peer.
func (n *Network) save(p *peer) {
	saved := checkpoint{state: p.machine.State()}
	if p.Trainer != nil {
		var err error
		if saved.trainer, err = p.Trainer.State(); err != nil {
			n.abortFor(p, fmt.Errorf("state of the trainer: %w", err))
			return
		}
	}
	p.saved = append(p.saved, saved)
	p.saved = slices.Delete(p.saved, 0, max(0, len(p.saved)-max(1, n.config.Keep)))
}

// Rewind discards up to count of a stopped peer's newest checkpoints, so that it restarts from an older one. The oldest
// always remains; see Config.Keep.
func (n *Network) Rewind(name consensus.Peer, count int) {
	if p := n.lookup(name); p != nil && p.machine == nil && len(p.saved) > 0 && count > 0 {
		p.saved = p.saved[:max(1, len(p.saved)-count)]
	}
}

// load creates the machine and restores the trainer, from the newest checkpoint if there is one.
func (n *Network) load(p *peer, config lifecycle.Config) (err error) {
	trainer := p.initialTrainer
	if len(p.saved) == 0 {
		p.machine, err = lifecycle.New(config)
	} else {
		saved := p.saved[len(p.saved)-1]
		p.machine, err = lifecycle.Restore(config, saved.state)
		trainer = saved.trainer
	}
	if err != nil {
		return err
	}
	if n.bootSums(p); p.Trainer == nil {
		return nil
	}
	return p.Trainer.Restore(trainer)
}
