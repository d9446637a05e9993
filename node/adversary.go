package node

import (
	"errors"
	"fmt"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/data"
)

// Adversary makes a testnet peer Byzantine by rewriting the effects of its state machine. It may also have a method
// Learns(data.Shard) data.Shard, which poisons the training data, and a method Rate() int, which throttles the uplink
// to that many bytes per second.
type Adversary interface {
	// Alter returns the effects to apply in place of those that the machine returned for ev.
	Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect
}

// dataPoisoner is an Adversary that alters the peer's training data.
type dataPoisoner interface {
	Learns(own data.Shard) data.Shard
}

// slowSender is an Adversary that sends at a limited rate, in bytes per second.
type slowSender interface{ Rate() int }

// errNoAdversary is returned by Attack outside a testnet.
var errNoAdversary = errors.New("this peer can only be honest: it is not part of a testnet")

// Attack makes this peer Byzantine from now on. Options.Adversary resolves kind.
func (n *Node) Attack(kind string) error {
	if n.options.Adversary == nil || n.honest == nil {
		return errNoAdversary
	}
	a, err := n.options.Adversary(kind, n.ID(), n.config.Train.Seed)
	if err != nil {
		return err
	}
	shard, err := n.shard()
	if err != nil {
		return fmt.Errorf("deal the data: %w", err)
	}
	trainer := n.honest
	if s, ok := a.(dataPoisoner); ok {
		if trainer, err = n.task.Trainer(s.Learns(shard), n.config.Train.Seed, n.stream()); err != nil {
			return err
		}
	}
	rate := 0
	if d, ok := a.(slowSender); ok {
		rate = d.Rate()
	}
	n.local.SetTrainer(trainer)
	n.mesh.Dawdle(rate)
	n.adversary.Store(&a)
	return nil
}

// alter passes effects through the adversary, if any.
func (n *Node) alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect {
	if a := n.adversary.Load(); a != nil && *a != nil {
		return (*a).Alter(ev, effects)
	}
	return effects
}

// joinSnapshots returns the state offered to joining peers. An adversary alters it as it would an estimate.
func (l *loop) joinSnapshots() []consensus.Snapshot {
	all := l.machine.Snapshots()
	if a := l.adversary.Load(); a == nil || *a == nil {
		return all
	}
	var told []consensus.Snapshot
	for _, s := range all {
		said := consensus.Send{Message: consensus.Estimate{Seq: s.Seq, Round: s.Round, Steps: s.Steps, Params: s.Params}}
		for _, effect := range l.alter(consensus.Wake{}, []consensus.Effect{said}) {
			send, ok := effect.(consensus.Send)
			if e, is := send.Message.(consensus.Estimate); ok && is {
				told = append(told, consensus.Snapshot{
					Origin: s.Origin, Seq: e.Seq, Round: e.Round, Steps: e.Steps, Params: e.Params,
				})
				break
			}
		}
	}
	return told
}
