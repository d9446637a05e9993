package batches

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// divide divides the next batch among this peer and the awaited partners, and stops awaiting those that get nothing.
// Peers that have closed a round with the same contributions compute the same portions.
func (p *Planner) divide(grain shard.Grain, g Group, lastBlock protocol.Duration) Round {
	own := &Partner{Awaited: true}
	own.Contribution, _ = p.Offer()
	var peers []*Partner
	var costs, absent []protocol.Cost
	for _, n := range slices.Insert(slices.Clone(g.Partners), g.Before, own) {
		if n.Awaited {
			peers = append(peers, n)
			costs = append(costs, n.boundedCost())
		} else {
			absent = append(absent, n.boundedCost())
		}
	}
	self := slices.Index(peers, own)
	seats, teams := shard.FormTeams(grain.Parts, costs, absent)

	r := Round{
		Division: protocol.Division{Portion: seats[self].Portion, Rows: grain.Rows, Teams: teams, Least: grain.Parts},
	}
	for i, seat := range seats {
		peers[i].Awaited = seat.Count > 0
		if seat.Count > 0 {
			r.Peers++
			r.Least = min(r.Least, seat.Count)
			r.Most = max(r.Most, seat.Count)
			r.Expected = max(r.Expected, costs[i].For(seat.Fraction()))
		}
	}
	r.Span = spanOf(peers, teams)
	r.Offset = seats[self].Team % r.Span
	if timed := slices.ContainsFunc(peers, func(n *Partner) bool { return n.Cost.Work > 0 }); !timed {
		r.Expected = lastBlock
	}
	if r.Count == 0 { // its data may differ from the others', so it trains all the same
		r.Spare = true
		r.First = self % grain.Parts
		r.Count = 1
	}
	return r
}

// boundedCost returns the cost by which a partner gets its portion. A joining one gets none until it has timed a step.
func (n *Partner) boundedCost() protocol.Cost {
	return protocol.Cost{
		Fixed: min(n.Cost.Fixed, health.MaxStepTime),
		Work:  min(cmp.Or(n.Cost.Work, health.MaxStepTime), health.MaxStepTime),
	}
}
