package shard

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
)

func TestPortionsCoverABatchOnceAndEndEarliest(t *testing.T) {
	for s := range uint64(2000) {
		r := seed.Stream(s, "portions")
		size := 1 + r.IntN(64)
		costs := make([]protocol.Cost, 1+r.IntN(12))
		for i := range costs {
			costs[i].Fixed = protocol.Duration(r.IntN(1 << r.IntN(20)))
			costs[i].Work = protocol.Duration(1 + r.IntN(1<<r.IntN(24)))
		}
		portions := Apportion(size, costs)
		next, end := 0, protocol.Duration(0)
		for i, p := range portions {
			if p.First != next || !p.Valid() {
				t.Fatalf("seed %d: portions %v overlap or leave a gap", s, portions)
			}
			next += p.Count
			if p.Count > 0 {
				end = max(end, costs[i].For(p.Fraction()))
			}
		}
		earlier := 0
		for _, cost := range costs {
			for count := 1; count <= size && cost.For(float64(count)/float64(size)) < end; count++ {
				earlier++
			}
		}
		if next != size || earlier >= size {
			t.Fatalf("seed %d: portions %v for costs %v; %d micro-batches fit in less time", s, portions, costs, earlier)
		}
	}
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		portions []protocol.Portion
		want     bool
	}{
		{nil, false},
		{[]protocol.Portion{{First: 2, Count: 2}, {Count: 2}}, true},
		{[]protocol.Portion{{Count: 4}, {First: 1, Count: 1}}, true},
		{[]protocol.Portion{{Count: 2}, {Count: 2}, {First: 3, Count: 1}}, false},
		{[]protocol.Portion{{First: 1, Count: 3}}, false},
	} {
		if got := Covers(4, c.portions); got != c.want {
			t.Errorf("%v: got %t", c.portions, got)
		}
	}
}

func TestEachTeamCoversABatchOnce(t *testing.T) {
	for s := range uint64(200) {
		random := seed.Stream(s, "teams")
		parts := 2 + random.IntN(4)
		costs := make([]protocol.Cost, 1+random.IntN(20))
		for i := range costs {
			costs[i].Work = protocol.Second.Times(1 + random.Float64())
		}
		seats, teams := FormTeams(parts, costs, nil)
		portions := make([][]protocol.Portion, teams)
		total := 0
		for _, seat := range seats {
			portions[seat.Team] = append(portions[seat.Team], seat.Portion)
			total += seat.Count
		}
		for team := range teams {
			if !Covers(parts, portions[team]) || total != teams*parts {
				t.Fatalf("seed %d: %+v", s, seats)
			}
		}
	}
}

func TestWhoJoinsAFurtherTeam(t *testing.T) {
	fast, slow := protocol.Cost{Work: 100}, protocol.Cost{Work: 150}
	for name, c := range map[string]struct {
		further, absent []protocol.Cost
		seated, teams   int
	}{
		"enough peers":        {[]protocol.Cost{fast, fast}, nil, 1, 2},
		"too few":             {[]protocol.Cost{fast}, nil, 0, 1},
		"one is slow":         {[]protocol.Cost{fast, slow}, nil, 0, 1},
		"one is absent":       {[]protocol.Cost{fast}, []protocol.Cost{fast}, 1, 1},
		"one absent and slow": {[]protocol.Cost{fast}, []protocol.Cost{slow}, 0, 1},
	} {
		seats, teams := FormTeams(2, append([]protocol.Cost{fast, fast}, c.further...), c.absent)
		if seats[2].Count != c.seated || teams != c.teams {
			t.Errorf("%s: %d teams with %+v", name, teams, seats)
		}
	}
}
