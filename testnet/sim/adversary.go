package sim

import (
	"fmt"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train"
)

// Adversary rewrites the effects of a peer's machine.
type Adversary interface {
	Alter(ev consensus.Event, effects []consensus.Effect) []consensus.Effect
}

// Turn sets a peer's adversary, which stays across restarts. Nil makes the peer honest. Observers see the effects
// before they are rewritten.
func (n *Network) Turn(name consensus.Peer, a Adversary) {
	if p := n.lookup(name); p != nil {
		p.adversary = a
	}
}

// Teach replaces a peer's trainer. The new one also trains the current block.
func (n *Network) Teach(name consensus.Peer, trainer train.Trainer) {
	if p := n.lookup(name); p != nil {
		p.Trainer = trainer
	}
}

// banDuration is how long the link to an expelled neighbour stays down. It matches real links.
const banDuration = 60 * consensus.Second

// pair is a link, the lower vertex first.
type pair struct{ low, high int }

func between(p, q *peer) pair { return pair{min(p.vertex, q.vertex), max(p.vertex, q.vertex)} }

// expel disconnects p and q for banDuration.
func (n *Network) expel(p, q *peer) {
	link := between(p, q)
	if n.expelled[link] {
		return
	}
	n.expelled[link] = true
	n.disconnect(p, q, 0, consensus.Banned)
	n.queue.push(n.now+consensus.Time(banDuration), func() {
		delete(n.expelled, link)
		n.connect(p, q)
	})
}

// diverged resets a peer's trainer, or makes the peer leave if it has no tries left.
func (n *Network) diverged(p *peer, tries int) {
	if tries == 0 {
		n.after(p, 0, func() { n.Leave(p.Name) })
		return
	}
	if p.Trainer == nil {
		return
	}
	if err := p.Trainer.Restore(p.initialTrainer); err != nil {
		n.abortFor(p, fmt.Errorf("restore the trainer: %w", err))
	}
}
