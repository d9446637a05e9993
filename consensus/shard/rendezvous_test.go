package shard

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/property"
)

// owners returns the owner of each shard.
func owners(shards int, members []protocol.Peer, weights map[protocol.Peer]float64) []protocol.Peer {
	list := make([]float64, len(members))
	for i, name := range members {
		list[i] = weights[name]
	}
	all := make([]protocol.Peer, shards)
	for shard, i := range rendezvous(shards, members, list) {
		all[shard] = members[i]
	}
	return all
}

func drawMembers(r *rapid.T) ([]protocol.Peer, map[protocol.Peer]float64) {
	names := rapid.SliceOfNDistinct(rapid.StringN(1, 8, -1), 2, 12, rapid.ID).Draw(r, "members")
	weights := map[protocol.Peer]float64{}
	members := make([]protocol.Peer, len(names))
	for i, name := range names {
		members[i] = protocol.Peer(name)
		weights[members[i]] = rapid.Float64Range(0.1, 10).Draw(r, "weight")
	}
	return members, weights
}

// When a member leaves, is renamed or changes its speed, no shard moves between two other members.
func TestRendezvousMovesFewShards(t *testing.T) {
	t.Parallel()
	property.Check(t, func(r *rapid.T) {
		members, weights := drawMembers(r)
		before := owners(200, members, weights)
		changed := members[0]
		var gone, now protocol.Peer
		after := slices.Clone(members)
		switch rapid.SampledFrom([]string{"leave", "rename", "speed", "order"}).Draw(r, "change") {
		case "leave":
			gone, members = changed, after[1:]
		case "rename":
			gone, now = changed, "renamed peer"
			after[0], weights[now] = now, weights[gone]
			members = after
		case "speed":
			gone, now = changed, changed
			weights[changed] *= rapid.Float64Range(0.1, 10).Draw(r, "factor")
		case "order":
			members = rapid.Permutation(after).Draw(r, "order")
		}
		for shard, owner := range owners(200, members, weights) {
			if owner != before[shard] && before[shard] != gone && owner != now {
				r.Fatalf("shard %d moved from %q to %q when %q became %q", shard, before[shard], owner, gone, now)
			}
		}
	})
}

// Ownership is proportional to weight, and a new member takes shards from all others. With only 64 shards, a peer
// owns at most three times its share; idle peers lease the excess.
func TestOwnershipFollowsTheWeights(t *testing.T) {
	t.Parallel()
	const shards = protocol.MaxShards
	weights, sum := map[protocol.Peer]float64{}, 0.0
	var members []protocol.Peer
	for i := range 8 {
		name := protocol.Peer(fmt.Sprint("peer ", i))
		members = append(members, name)
		weights[name] = float64(1 + i%3)
		sum += weights[name]
	}
	count := func(all []protocol.Peer) map[protocol.Peer]float64 {
		n := map[protocol.Peer]float64{}
		for _, owner := range all {
			n[owner]++
		}
		return n
	}
	before, few := owners(shards, members, weights), count(owners(64, members, weights))
	for name, n := range count(before) {
		part := weights[name] / sum
		if want := shards * part; math.Abs(n-want) > 0.2*want {
			t.Errorf("%s has %v of %d shards, want about %v", name, n, shards, want)
		}
		if few[name] > 3*64*part {
			t.Errorf("%s has %v of 64 shards, and its part is %v", name, few[name], 64*part)
		}
	}
	weights["peer 8"] = 2
	taken := map[protocol.Peer]float64{}
	for shard, owner := range owners(shards, append(members, "peer 8"), weights) {
		if owner != before[shard] {
			taken[before[shard]]++
		}
	}
	for _, name := range members {
		if want := shards * weights[name] / sum * 2 / (sum + 2); math.Abs(taken[name]-want) > 0.4*want {
			t.Errorf("the new member takes %v shards from %s, want about %v", taken[name], name, want)
		}
	}
}
