package engine

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/topology"
)

func TestInboxKeepsOldestAndNewest(t *testing.T) {
	var b Inbox
	for _, round := range []uint64{3, 1, 9, 2, 12, 0} {
		b.Open(round, 4)
	}
	var got []uint64
	for _, l := range b {
		got = append(got, l.Round)
	}
	if len(got) != 4 || got[0] != 0 || got[1] != 1 || got[2] != 2 {
		t.Errorf("kept %v, want 0, 1, 2 and one later", got)
	}
	b.dropBefore(2)
	if len(b) == 0 || b[0].Round != 2 {
		t.Errorf("after dropping rounds before 2: %v", b)
	}
}

func TestRewireKeepsRemainingNeighbours(t *testing.T) {
	var v view
	v.link("b")
	v.link("c")
	v.rewire("a", protocol.Rewired{Epoch: 1, Members: fixture.Names(4), Graph: fixture.Ring(4, 1)})
	b := v.find("b")
	b.Replica.Params, b.Used = []float32{1}, 7
	if !b.Live || v.find("d").Live || v.find("c") != nil {
		t.Fatalf("a is linked to b and c, its neighbours are b and d: %v", v.neighbours)
	}
	v.rewire("a", protocol.Rewired{Epoch: 2, Members: fixture.Names(3), Graph: fixture.Ring(3, 1)})
	if v.find("b") != b || b.Used != 7 || !b.Live {
		t.Error("b remained a neighbour but lost its state")
	}
	if c := v.find("c"); !c.Live || c.Replica.Params != nil {
		t.Error("want c live and without a replica")
	}
	v.rewire("a", protocol.Rewired{Epoch: 3, Members: []protocol.Peer{"c", "x"}, Graph: fixture.Ring(2, 1)})
	if len(v.neighbours) != 0 || b.Live {
		t.Error("a is not a member but has neighbours")
	}
	v.rewire("a", protocol.Rewired{Epoch: 4, Members: fixture.Names(3), Graph: fixture.Ring(3, 1)})
	if v.find("b") == b || v.find("b").Replica.Params != nil || !v.find("b").Live {
		t.Error("b returned with its old state")
	}
}

func TestNeighboursAreSorted(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		members := rapid.Permutation(fixture.Names(9)).Draw(r, "members")
		var v view
		v.rewire("e", protocol.Rewired{Members: members, Graph: fixture.RandomGraph(rapid.Uint64().Draw(r, "seed"), 9)})
		var names []protocol.Peer
		for _, n := range v.neighbours {
			names = append(names, n.Name)
			if v.find(n.Name) != n {
				r.Fatalf("%s is not found", n.Name)
			}
		}
		if !slices.IsSorted(names) || slices.Contains(names, "e") {
			r.Fatalf("neighbours %v", names)
		}
		if v.find("unknown") != nil {
			r.Fatal("found a peer that is not a neighbour")
		}
	})
}

// If the members or the graph do not suit a schedule, all neighbours are partners.
func TestIncompleteScheduleFallsBack(t *testing.T) {
	for _, kind := range []string{"one-peer-exponential", "base", "cells", "groups"} {
		v := view{}
		v.rewire("a", protocol.Rewired{Members: fixture.Names(7), Graph: fixture.Ring(7, 1)})
		plan := planFor(topology.ScheduleSpec{Kind: kind}, &v)
		for round := range uint64(4) {
			if partners := plan.Partners(0, round); len(partners) != 2 {
				t.Errorf("%s on a ring of seven: partners %v in round %d", kind, partners, round)
			}
		}
	}
}
