package consensus

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/recipe"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// variants returns each registered recipe and some variants, so that a new recipe gets the common tests.
func variants() map[string]Options {
	all := map[string]Options{
		"quorum-grace":   {Recipe: "quorum", GraceFraction: 0.2},
		"backup-skip":    {Recipe: "backup", Late: Skip},
		"backup-abort":   {Recipe: "backup", Late: Abort},
		"backup-carry":   {Recipe: "backup", Late: Carry},
		"backup-static":  {Recipe: "backup", StaticDegrees: true},
		"backup-latest":  {Recipe: "backup", Mix: Latest},
		"dybw-skip":      {Recipe: "dybw", Late: Skip},
		"dybw-abort":     {Recipe: "dybw", Late: Abort},
		"dybw-carry":     {Recipe: "dybw", Late: Carry},
		"dybw-static":    {Recipe: "dybw", Late: Skip, StaticDegrees: true},
		"dybw-corrected": {Recipe: "dybw", Late: Skip, Participation: true},
		"aau-skip":       {Recipe: "aau", Late: Skip},
		"aau-abort":      {Recipe: "aau", Late: Abort},
		"aau-carry":      {Recipe: "aau", Late: Carry},
		"swift-damped":   {Recipe: "swift", Weights: InverseAge, Momentum: 0.3},
		"adpsgd-plain":   {Recipe: "adpsgd", RateCap: 1},
		"noloco":         {Recipe: "noloco", LocalSteps: 2},
		"dssp-fixed":     {Recipe: "dssp", GapMin: 2, GapMax: 2, MaxSkip: 1},
		"gt-sums":        {Recipe: "gt", RunningSums: true},
		"sgp-overlap":    {Recipe: "sgp", Overlap: 2},
		"pulse-int8":     {Recipe: "pulse", Codec: vec.Codec{Kind: vec.Int8}},
		"dpsgd-bf16":     {Recipe: "dpsgd", Codec: vec.Codec{Kind: vec.BF16}},
		"dybw-int8":      {Recipe: "dybw", Codec: vec.Codec{Kind: vec.Int8}},
		"swift-slim":     {Recipe: "swift", Codec: vec.Codec{Kind: vec.Slim}},
		"pulse-auto":     {Recipe: "pulse", Codec: vec.Codec{Kind: vec.Auto}},
		"dpsgd-share":    {Recipe: "dpsgd", Share: BySpeed},
		"dpsgd-shards":   {Recipe: "dpsgd", Share: ByShards},
		"auto-shards":    {Recipe: "auto", Share: ByShards, Shards: 20, Lease: 5000},
		"pulse-share":    {Recipe: "pulse", Share: BySpeed},
		"sgp-share":      {Recipe: "sgp", Share: BySpeed},
		"coded-clusters": {Recipe: "coded", Coding: CodingOptions{Clusters: 2}},
		"coded-partial":  {Recipe: "coded", Coding: CodingOptions{Partial: true, Coverage: 0.6}},
		"dpsgd-block":    {Recipe: "dpsgd", Codec: vec.Codec{Kind: vec.Fragment}},
	}
	for _, name := range recipeList() {
		o := Options{Recipe: name}
		if recipe.Complete(o).LocalSteps > 1 { // the tests count rounds in a fixed time
			o.LocalSteps = 1
		}
		if all[name].Recipe == "" && all[name+"-skip"].Recipe == "" {
			all[name] = o
		}
	}
	return all
}

// Under random delays and crashes, every live peer keeps advancing its round.
func TestProgressUnderCrashes(t *testing.T) {
	for name, o := range variants() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			property.Check(t, func(r *rapid.T) { progress(r, t, o) })
		})
	}
}

func progress(r *rapid.T, t *testing.T, o Options) {
	n := rapid.IntRange(1, 8).Draw(r, "peers")
	w := newNetwork(t, ring(n, rapid.IntRange(1, 2).Draw(r, "reach")), o, nil)
	root := rapid.Uint64().Draw(r, "seed")
	w.step = jitter(root, map[Peer]float64{"b": rapid.Float64Range(0.3, 10).Draw(r, "slow")})
	longest := rapid.IntRange(1, 1500).Draw(r, "delay")
	w.latency = func(a, b Peer) Duration {
		return 1 + Duration(seed.Derive(root, "delay", string(a), string(b))%uint64(longest))
	}
	kills := rapid.IntRange(0, n-1).Draw(r, "kills")
	for i := range kills {
		at := Time(rapid.IntRange(0, 60_000).Draw(r, "at"))
		p := w.names[(i*3+1)%n]
		w.call(at, func() { w.kill(p, 500) })
	}
	checkProgress(r, w)
}

// checkProgress runs a network for 150 blocks, by when its faults are over. Every live peer must then close five more
// rounds within another 150.
func checkProgress(r *rapid.T, w *network) {
	w.run(150_000)
	before := map[Peer]uint64{}
	for p, m := range w.peers {
		before[p] = m.Round()
	}
	for _, p := range w.names {
		for m := w.peers[p]; !w.dead[p] && m.Round() < before[p]+5; w.run(w.now + 10_000) {
			if w.now >= 300_000 {
				r.Fatalf("%s closed %d rounds and then only %d more; killed %v", p, before[p], m.Round()-before[p], w.dead)
			}
		}
	}
}

// With a timeout, a live neighbour that never publishes blocks no peer.
func TestTimeoutEndsTheWait(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
		if o.Recipe == "pulse" {
			continue // has its own timeout
		}
		o.TimeoutFactor, o.Timeout = 5, 20_000
		w := newNetwork(t, ring(5, 1), o, nil)
		w.step = func(p Peer, _ uint64) Duration {
			if p == "b" {
				return 1 << 50
			}
			return 1000
		}
		w.run(400_000)
		for _, p := range w.names {
			if p != "b" && w.peers[p].Round() < 20 {
				t.Errorf("%s: %s closed %d rounds beside a silent neighbour", name, p, w.peers[p].Round())
			}
		}
	}
}

// Failed sends on a live link block no recipe.
func TestLostEstimatesAreSentAgain(t *testing.T) {
	testkit.Numerical(t)
	for name, o := range variants() {
		w := newNetwork(t, ring(4, 1), o, nil)
		scale := Second
		w.step = func(Peer, uint64) Duration { return scale }
		count := 0
		w.lose = func(_, _ Peer) bool { count++; return count%7 == 0 }
		w.run(Time(60 * scale))
		for p, m := range w.peers {
			if m.Round() < 10 {
				t.Errorf("%s: %s closed %d rounds of about 30", name, p, m.Round())
			}
		}
	}
}

// No peer deadlocks when links flap and their ends notice at different times.
func TestProgressOverFlappingLinks(t *testing.T) {
	testkit.Numerical(t)
	checkProgressAfter(t, func(r *rapid.T, w *network, root uint64) {
		flap(w, root, rapid.IntRange(1, 12).Draw(r, "flaps"))
	})
}

// checkProgressAfter checks that every peer of every variant closes rounds again after the scheduled faults.
func checkProgressAfter(t *testing.T, schedule func(r *rapid.T, w *network, root uint64)) {
	for name, o := range variants() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			property.Check(t, func(r *rapid.T) {
				n, root := rapid.IntRange(2, 7).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
				// Under carry a peer that was cut off trains all rounds that its inbox can hold.
				w := newNetwork(t, randomGraph(root, n), o, func(_ int, c *Config) { c.MaxAhead = 8 })
				w.step = jitter(root, map[Peer]float64{"b": rapid.Float64Range(0.5, 5).Draw(r, "slow")})
				w.latency = delays(root, 900)
				schedule(r, w, root)
				checkProgress(r, w)
			})
		})
	}
}

// flap takes links down and up again. Messages on the way when a link goes down are lost.
func flap(w *network, root uint64, times int) {
	stream := seed.Stream(root, "flaps")
	edges := w.graph.Edges()
	for range times {
		e := edges[stream.IntN(len(edges))]
		a, b := w.names[e.U], w.names[e.V]
		down, up := Time(stream.IntN(50_000)), Time(60_000+stream.IntN(30_000))
		w.call(down, func() { w.cut[[2]Peer{a, b}], w.cut[[2]Peer{b, a}] = true, true })
		w.at(down+Time(stream.IntN(3000)), a, Left{Peer: b})
		w.at(down+Time(stream.IntN(3000)), b, Left{Peer: a})
		w.call(up, func() { delete(w.cut, [2]Peer{a, b}); delete(w.cut, [2]Peer{b, a}) })
		w.at(up+Time(stream.IntN(3000)), a, Joined{Peer: b})
		w.at(up+Time(stream.IntN(3000)), b, Joined{Peer: a})
	}
}
