package sim

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// sumLink is the reliable stream on which two peers sum gradients. It is up at a peer whose sums.links has it.
type sumLink struct {
	arrival map[*peer]consensus.Time // of the last message to each end
	blocked []func()                 // the deliveries that a partition delays
}

// statusBytes is the nominal size of a message without a payload.
const statusBytes = 1024

// linkSums opens the links to the peers that have p in their views too, and continues those that a partition has
// blocked.
func (n *Network) linkSums(p *peer) {
	if p.sums == nil {
		return
	}
	for _, name := range p.sums.view.Peers {
		q := n.byName[name]
		if q.sums == nil || q.side != p.side {
			continue
		}
		if l := p.sums.links[q]; l != nil {
			for _, deliver := range l.blocked {
				deliver()
			}
			l.blocked = nil
		} else if !p.paused && !q.paused && slices.Contains(q.sums.view.Peers, p.Name) {
			l = &sumLink{arrival: map[*peer]consensus.Time{}}
			p.sums.links[q], q.sums.links[p] = l, l
			n.stepSums(p, summing.Linked{Peer: q.Name})
			n.stepSums(q, summing.Linked{Peer: p.Name})
		}
	}
}

func (n *Network) closeSumLink(p, q *peer) {
	n.carry(p, q, 0, func() {
		delete(q.sums.links, p)
		n.stepSums(q, summing.Unlinked{Peer: p.Name})
		n.linkSums(q)
	})
	delete(p.sums.links, q)
}

// sendSum queues a message at the uplink of p and at the downlink of q.
func (n *Network) sendSum(p, q *peer, m summing.Message) {
	var wait consensus.Duration
	size := summing.PayloadSize(m)
	if size > 0 {
		p.sums.free = max(p.sums.free, n.now).Add(timeFor(size, p.Link.Rate))
		q.downlinkFree = max(q.downlinkFree, n.now).Add(timeFor(size, q.Link.DownRate))
		wait = max(p.sums.free, q.downlinkFree).Sub(n.now)
		l := p.sums.links[q]
		n.whenAwake(p, wait, func() {
			if p.sums.links[q] == l {
				n.stepSums(p, summing.Sent{To: q.Name})
			}
		})
	}
	n.sent += uint64(cmp.Or(size, statusBytes))
	n.carry(p, q, wait, func() { n.stepSums(q, summing.Received{From: p.Name, Message: m}) })
}

// carry calls arrive after a wait and the latency, in the order of the link, if that is still up at q.
func (n *Network) carry(p, q *peer, wait consensus.Duration, arrive func()) {
	l := p.sums.links[q]
	deliver := func() {
		if q.sums == nil {
			return
		}
		l.arrival[q] = max(l.arrival[q], n.now.Add(wait+n.latency(p)))
		n.whenAwake(q, l.arrival[q].Sub(n.now), func() {
			if q.sums.links[p] == l {
				arrive()
			}
		})
	}
	if p.side != q.side || len(l.blocked) > 0 {
		l.blocked = append(l.blocked, deliver)
	} else {
		deliver()
	}
}
