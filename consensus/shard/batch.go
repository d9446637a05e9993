package shard

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Apportion divides a batch among peers with the given costs, so that the last one finishes as early as possible. The
// portions cover the batch once, and that of a slow peer may be empty.
func Apportion(parts int, costs []protocol.Cost) []protocol.Portion {
	portions := make([]protocol.Portion, len(costs))
	withOneMore := func(i int) protocol.Duration { return costs[i].For(float64(portions[i].Count+1) / float64(parts)) }
	for range parts {
		best := 0
		for i := range costs {
			if withOneMore(i) < withOneMore(best) {
				best = i
			}
		}
		portions[best].Count++
	}
	first := 0
	for i := range portions {
		portions[i].First = first
		portions[i].Of = parts
		first += portions[i].Count
	}
	return portions
}

// Seat is a peer's portion of the batch of one team.
type Seat struct {
	protocol.Portion
	Team int
}

// teamDelay is the factor by which a further team may lengthen a step.
const teamDelay = 1.25

// FormTeams apportions a batch to team 0, and forms further teams of the remaining peers that are fast enough. Those
// take one part each. It returns the number of complete teams.
//
// absent holds the costs of the peers that miss this step. A team that they would complete is begun without them,
// because they may never all return in the same step.
//
// Deprecated: Peers form no teams. Use Apportion.
func FormTeams(parts int, costs, absent []protocol.Cost) (seats []Seat, teams int) {
	var longest protocol.Duration
	for i, portion := range Apportion(parts, costs) {
		seats = append(seats, Seat{Portion: portion})
		if portion.Count > 0 {
			longest = max(longest, costs[i].For(portion.Fraction()))
		}
	}
	slow := func(c protocol.Cost) bool { return c.For(1/float64(parts)) > longest.Times(teamDelay) }
	var free []int
	for i, seat := range seats {
		if seat.Count == 0 && !slow(costs[i]) {
			free = append(free, i)
		}
	}
	candidates := len(free) + len(slices.DeleteFunc(slices.Clone(absent), slow))
	free = free[:min(len(free), candidates-candidates%parts)]
	for _, i := range free {
		seats[i].Count = 1
	}
	if len(free) > 0 {
		arrange(seats, parts)
	}
	return seats, 1 + len(free)/parts
}

// arrange fills the teams with the larger portions first, which all fit into team 0, and then in the peers' order.
// Noise in the costs therefore moves no peer, and those whose gradients are compared keep different parts.
func arrange(seats []Seat, parts int) {
	place := 0
	for _, larger := range []bool{true, false} {
		for i := range seats {
			if s := &seats[i]; s.Count > 0 && (s.Count > 1) == larger {
				s.First = place % parts
				s.Team = place / parts
				place += s.Count
			}
		}
	}
}

// Covers reports whether every part of a batch is in one of the portions. It sorts them.
func Covers(parts int, portions []protocol.Portion) bool {
	slices.SortFunc(portions, func(a, b protocol.Portion) int { return cmp.Compare(a.First, b.First) })
	end := 0
	for _, p := range portions {
		if p.First <= end {
			end = max(end, p.First+p.Count)
		}
	}
	return end >= parts
}
