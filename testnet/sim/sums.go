package sim

// This file drives the machine with which a peer shares batches, and its trainer. sum_links.go has its links.

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// sums is the state of a running peer that may share batches.
type sums struct {
	machine *summing.Machine
	replica summing.Replica
	view    summing.View
	wake    consensus.Time
	held    []func() // what has happened during a pause
	links   map[*peer]*sumLink
	free    consensus.Time // when the uplink has sent all chunks
}

// bootSums follows the creation of a peer's lifecycle.
func (n *Network) bootSums(p *peer) {
	batches := n.config.Options.Batches
	divides := func(q Peer) bool { return summing.LayoutOf(q.Trainer).Divisible() }
	if !n.config.Clock || !batches.MayShare() || !slices.ContainsFunc(n.config.Peers, divides) {
		return
	}
	p.sums = &sums{
		machine: summing.New(summing.Config{Self: p.Name, Forced: batches == consensus.SharedBatches}),
		replica: summing.Replica{Depth: uint64(p.machine.ModelPosition())},
		wake:    consensus.Never, links: map[*peer]*sumLink{},
	}
}

// Division says how a running peer's last batch was divided, or why it was not.
func (n *Network) Division(name consensus.Peer) protocol.Division {
	if p := n.lookup(name); p != nil && p.sums != nil {
		return p.sums.machine.Division()
	}
	return protocol.Division{}
}

// Sharing returns how much a running peer has shared since its last start.
func (n *Network) Sharing(name consensus.Peer) summing.Totals {
	if p := n.lookup(name); p != nil && p.sums != nil {
		return p.sums.machine.Totals()
	}
	return summing.Totals{}
}

// updateView runs after each step of the lifecycle.
func (n *Network) updateView(p *peer) {
	if p.sums == nil {
		return
	}
	var buffer [16]consensus.Peer
	sharing := p.machine.Sharing(buffer[:])
	view := summing.View{Peers: sharing.Peers, Training: sharing.Training, Obstacle: sharing.Obstacle}
	view.Total = sharing.Total
	if p.adversary != nil {
		view.Obstacle = summing.UnderAttack
	}
	if !view.Equal(p.sums.view) {
		p.sums.view = summing.View{
			Peers: slices.Clone(view.Peers), Training: view.Training, Obstacle: view.Obstacle, Total: view.Total,
		}
		n.stepSums(p, p.sums.view)
	}
	n.linkSums(p)
}

// whenAwake is like after, but also waits for the end of a pause.
func (n *Network) whenAwake(p *peer, wait consensus.Duration, do func()) {
	n.after(p, wait, func() {
		if p.paused {
			p.sums.held = append(p.sums.held, do)
		} else {
			do()
		}
	})
}

func (n *Network) resumeSums(p *peer) {
	for p.sums != nil && len(p.sums.held) > 0 {
		do := p.sums.held[0]
		p.sums.held = p.sums.held[1:]
		do()
	}
}

func (n *Network) stepSums(p *peer, ev summing.Event) {
	s := p.sums
	for _, effect := range s.machine.Step(n.now, ev) {
		switch e := effect.(type) {
		case summing.Send:
			n.sendSum(p, n.byName[e.To], e.Message)
		case summing.Disconnect:
			n.closeSumLink(p, n.byName[e.Peer])
		case summing.Instruction:
			b := p.block
			n.whenAwake(p, 0, func() {
				if b != nil && p.block == b {
					n.instruct(p, e)
				}
			})
		}
	}
	if at := s.machine.Wake(); at < s.wake {
		s.wake = at
		n.whenAwake(p, max(at.Sub(n.now), 0), func() {
			if s.wake == at {
				s.wake = consensus.Never
				n.stepSums(p, summing.Wake{})
			}
		})
	}
}

// beginShared offers to share the batch of a new block, and reports false if the trainer cannot.
func (n *Network) beginShared(p *peer) bool {
	if p.sums == nil {
		return false
	}
	begin, ok := p.sums.replica.Begin(p.Trainer, p.block.train)
	if ok {
		n.stepSums(p, begin)
	}
	return ok
}

// instruct plays the trainer. Only its tasks take time.
func (n *Network) instruct(p *peer, i summing.Instruction) {
	r, b := &p.sums.replica, p.block
	done, isShared := r.Finish(i)
	switch {
	case i.Action == summing.Describe:
		n.stepSums(p, r.Describe())
	case i.Action == summing.Train && i.Audit != summing.NoAudit:
		n.work(p, stretch(p.Pace(), p.slow*r.AuditFraction(i.Audit)), func() {
			n.stepSums(p, r.Audit(i.Audit))
			i.Audit = summing.NoAudit
			n.instruct(p, i)
		})
	case i.Action == summing.Train:
		work := stretch(p.Pace(), p.slow*r.Fraction(i.Task))
		n.work(p, work, func() {
			submit := r.Train(i.Task)
			submit.Work = work
			n.stepSums(p, submit)
		})
	case isShared:
		if i.Give {
			n.stepSums(p, r.Give())
		}
		p.block = nil
		p.instant = 0
		done.Course.Work = p.sums.machine.WholeStep()
		n.step(p, done)
	default:
		if b.after = i.Action; b.after == summing.Alone {
			b.train = summing.AsWritten(b.train)
		}
		n.trainWhole(p)
	}
}
