package sim

import "github.com/starling-ml/starling/consensus"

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
	n.disconnect(p, q, 0)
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
		panic("sim: restore the trainer of peer " + string(p.Name) + ": " + err.Error())
	}
}
