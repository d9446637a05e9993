package sim

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// reserveDownlink queues an estimate at the downlink of its receiver, and returns the time until it has passed.
func (n *Network) reserveDownlink(to *peer, s consensus.Send) consensus.Duration {
	if to.Link.DownRate == 0 || to.machine == nil {
		return 0
	}
	wait := min(max(to.downlinkFree.Sub(n.now), 0)+n.transmitTime(to.Link.DownRate, s), forever)
	to.downlinkFree = n.now.Add(wait)
	return wait
}

// stall completes a transmission after a wait. Until then, p sends only to other neighbours.
func (n *Network) stall(p, to *peer, s consensus.Send, wait consensus.Duration) {
	p.uplink.stalled = append(p.uplink.stalled, s)
	incarnation, resets := to.incarnation, p.uplink.resets
	n.after(p, wait, func() {
		if to.incarnation == incarnation && p.uplink.resets == resets {
			n.endStall(p, to)
		}
	})
}

// endStall completes the stalled transmission from p to a neighbour, if there is one.
func (n *Network) endStall(p, to *peer) {
	i := p.uplink.stalledAt(to.Name)
	if i < 0 {
		return
	}
	s := p.uplink.stalled[i]
	p.uplink.stalled = slices.Delete(p.uplink.stalled, i, i+1)
	n.transmitted(p, s)
	n.transmit(p)
}

// clearDownlink fails the estimates that wait for the downlink of a peer that has stopped.
func (n *Network) clearDownlink(stopped *peer) {
	stopped.downlinkFree = 0
	for _, p := range n.peers {
		n.endStall(p, stopped)
	}
}

// stalledAt returns the index of the stalled estimate for a neighbour, or -1.
func (u *uplink) stalledAt(to consensus.Peer) int {
	return slices.IndexFunc(u.stalled, func(s consensus.Send) bool { return s.To == to })
}
