package sim

import "github.com/starling-ml/starling/consensus"

// Side moves a peer to a side of a partition. Messages between sides do not arrive. After Config.Silence the peers
// detect this, and each side has its own links and member list. All peers start on side 0, and a peer that returns to
// it reconnects at once.
func (n *Network) Side(name consensus.Peer, side int) {
	p := n.lookup(name)
	if p == nil {
		return
	}
	p.side, p.sideChangedAt = side, n.now
	at := n.now
	if side != 0 {
		at += consensus.Time(n.config.Silence)
	}
	if at != n.detectAt { // one event for all peers that change sides together
		n.detectAt = at
		n.queue.push(at, n.detectPartitions)
	}
}

// detectPartitions updates links and member lists for the side changes that peers have detected by now.
func (n *Network) detectPartitions() {
	before := make([]int, len(n.peers))
	moved := false
	for v, p := range n.peers {
		before[v] = p.detectedSide
		if p.side == 0 || n.now >= p.sideChangedAt+consensus.Time(n.config.Silence) {
			p.detectedSide = p.side
		}
		moved = moved || p.detectedSide != before[v]
	}
	for _, p := range n.peers {
		n.flushBlocked(p)
		n.linkSums(p)
		unmet := p.pendingLinks
		p.pendingLinks = nil
		for _, q := range unmet {
			n.connect(p, q)
		}
	}
	if !moved {
		return
	}
	for _, e := range n.config.Graph.Edges() {
		p, q := n.peers[e.U], n.peers[e.V]
		was, is := before[e.U] == before[e.V], p.detectedSide == q.detectedSide
		switch {
		case was && !is && !p.disconnected && !q.disconnected:
			n.disconnect(p, q, 0, consensus.LinkLost)
		case !was && is:
			n.connect(p, q)
		}
	}
	n.rewire()
}

// blockedSend is a control message delayed by a partition. Streams are reliable, so it is not lost.
type blockedSend struct {
	send        consensus.Send
	incarnation int // of the receiver; a restart ends the stream
}

// flushBlocked delivers the messages that a healed partition delayed, and drops those whose stream has ended.
func (n *Network) flushBlocked(p *peer) {
	held := p.blocked
	p.blocked = nil
	for _, s := range held {
		switch to := n.byName[s.send.To]; {
		case to.incarnation != s.incarnation || to.detectedSide != p.detectedSide:
		case to.side != p.side:
			p.blocked = append(p.blocked, s)
		default:
			n.deliver(p, s.send, true)
		}
	}
}
