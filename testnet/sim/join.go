package sim

import (
	"cmp"

	"github.com/starling-ml/starling/consensus"
)

// fetchState answers FetchState with the latest estimate that a reachable member has published. That takes a round trip
// and one transmission, which does not delay the donor's other messages.
func (n *Network) fetchState(p *peer) {
	var answer consensus.StateFetched
	took := 2 * p.Link.Latency
	for _, donor := range n.peers {
		if donor.machine == nil || donor.paused || donor.side != p.side {
			continue
		}
		for _, s := range donor.machine.Recipe().Snapshots() {
			best := answer.Snapshot
			if s.Origin != donor.Name || cmp.Or(cmp.Compare(s.Round, best.Round), cmp.Compare(s.Steps, best.Steps)) <= 0 {
				continue
			}
			send := consensus.Send{Message: consensus.Estimate{Params: s.Params}}
			transfer := max(n.transmitTime(donor.Link.Rate, send), n.transmitTime(p.Link.DownRate, send))
			answer.Snapshot, took = s, p.Link.Latency+donor.Link.Latency+transfer
		}
	}
	n.after(p, took, func() { n.step(p, answer) })
}

// join adds p to the member list and, unless it is fetching the state of the run, connects it to its neighbours.
func (n *Network) join(p *peer) {
	p.disconnected = p.fetching
	if p.removed {
		p.removed = false
		n.rewire()
	}
	for _, j := range n.config.Graph.Neighbours(p.vertex) {
		n.connect(p, n.peers[j])
	}
}
