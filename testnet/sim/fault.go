package sim

import (
	"fmt"

	"github.com/starling-ml/starling/consensus"
)

// Slow multiplies a peer's step times by factor, including the rest of its current block. Factor 1 restores them.
func (n *Network) Slow(name consensus.Peer, factor float64) {
	p := n.lookup(name)
	if p == nil {
		return
	}
	if !(factor >= 0) {
		n.abortFor(p, fmt.Errorf("slowed by a factor of %v: use a positive factor", factor))
		return
	}
	if b := p.block; p.works() {
		change := factor / p.slow
		if p.paused {
			b.left = stretch(b.left, change)
		} else {
			n.finishIn(p, stretch(consensus.Duration(b.end-n.now), change))
		}
	}
	p.slow = factor
}

// Delay lengthens a peer's current block, as when its script evaluates the model. Its links stay up.
func (n *Network) Delay(name consensus.Peer, by consensus.Duration) {
	switch p := n.lookup(name); {
	case p == nil || p.block == nil || by <= 0:
	case !p.works():
		p.mixDebt += by
	case p.paused:
		p.block.left += by
	default:
		n.finishIn(p, p.block.end.Sub(n.now)+by)
	}
}

// Pause suspends a peer like SIGSTOP until Resume. Its neighbours declare it dead after Config.Silence.
func (n *Network) Pause(name consensus.Peer) {
	p := n.lookup(name)
	if p == nil || p.machine == nil || p.paused {
		return
	}
	p.paused = true
	if p.works() {
		p.block.left = consensus.Duration(p.block.end - n.now)
	}
	p.absences++
	absence := p.absences
	n.after(p, n.config.Silence, func() {
		if p.paused && p.absences == absence {
			n.disconnectAll(p)
			n.remove(p)
		}
	})
}

// Resume continues a paused peer.
func (n *Network) Resume(name consensus.Peer) {
	p := n.lookup(name)
	if p == nil || !p.paused {
		return
	}
	p.paused = false
	held := p.held
	p.held = nil
	if p.works() {
		n.finishIn(p, p.block.left)
	}
	for _, ev := range held {
		n.after(p, 0, func() { n.step(p, ev) })
	}
	n.transmit(p)
	if p.disconnected {
		n.join(p)
	}
	n.resumeSums(p)
}

// Kill terminates a peer like SIGKILL. Its neighbours see the connections close, and it is removed from the member
// list after Config.Silence.
func (n *Network) Kill(name consensus.Peer) {
	if p := n.lookup(name); p != nil {
		n.terminate(p, n.config.Silence)
	}
}

// terminate stops a peer and removes it from the member list after a delay.
func (n *Network) terminate(p *peer, delay consensus.Duration) {
	if p.machine == nil {
		return
	}
	if !p.disconnected {
		n.disconnectAll(p)
	}
	p.incarnation++
	p.machine, p.block, p.held, p.batch, p.blocked = nil, nil, nil, nil, nil
	p.paused, p.ending, p.mixDebt, p.uplink = false, ending{}, 0, uplink{}
	p.sums = nil
	n.clearDownlink(p)
	p.absences++
	absence := p.absences
	n.queue.push(n.now+consensus.Time(delay), func() {
		if p.absences == absence {
			n.remove(p)
		}
	})
}

// Restart starts a stopped peer from its last checkpoint. If it has none, or fresh is set, it joins as a new peer.
func (n *Network) Restart(name consensus.Peer, fresh bool) error {
	p := n.lookup(name)
	if p == nil {
		return n.err
	}
	if p.machine != nil {
		return nil
	}
	p.absences++
	if fresh {
		p.saved = nil
	}
	if err := n.boot(p, nil); err != nil {
		return err
	}
	n.join(p)
	return nil
}
