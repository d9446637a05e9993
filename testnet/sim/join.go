package sim

import (
	"cmp"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lineage"
)

// fetchState answers FetchState with the latest estimate that a reachable member offers. That takes a round trip and
// one transmission, which does not delay the donor's other messages. If the donor stops meanwhile, the peer asks again.
func (n *Network) fetchState(p *peer, want consensus.FetchState) {
	if !p.fetching {
		n.closeLinks(p)
	}
	var answer consensus.StateFetched
	var donors []*peer
	var offers []consensus.Snapshot
	var reports []consensus.Lineage
	for _, q := range n.peers {
		if q == p || q.machine == nil || q.paused || q.side != p.side {
			continue
		}
		answer.Stateless = append(answer.Stateless, q.Name)
		for _, s := range q.machine.Snapshots() {
			if s.Origin == q.Name {
				donors, offers, reports = append(donors, q), append(offers, s), append(reports, s.Lineage)
			}
		}
	}
	var donor *peer
	for _, i := range lineage.Choose(reports, want) {
		s, best := offers[i], answer.Snapshot
		if cmp.Or(cmp.Compare(s.Round, best.Round), cmp.Compare(s.Steps, best.Steps)) > 0 {
			answer, donor = consensus.StateFetched{Snapshot: s}, donors[i]
		}
	}
	if donor == nil {
		n.after(p, 2*p.Link.Latency, func() { n.step(p, answer) })
		return
	}
	send, incarnation := consensus.Send{Message: consensus.Estimate{Params: answer.Snapshot.Params}}, donor.incarnation
	transfer := max(n.transmitTime(donor.Link.Rate, send), n.transmitTime(p.Link.DownRate, send))
	n.after(p, p.Link.Latency+donor.Link.Latency+transfer, func() {
		if donor.incarnation == incarnation || donor.final != nil { // a donor that finishes completes its uploads
			n.step(p, answer)
		} else {
			n.fetchState(p, want)
		}
	})
}

// closeLinks ends the links of a peer that fetches the state again, and drops what it has not sent.
func (n *Network) closeLinks(p *peer) {
	if !p.disconnected {
		n.disconnectAll(p)
	}
	p.fetching, p.blocked, p.batch = true, nil, nil
	p.uplink = uplink{resets: p.uplink.resets + 1}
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
