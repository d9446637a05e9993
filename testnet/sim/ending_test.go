package sim_test

import (
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/vec"
)

// descent moves the parameters a tenth of the way to its value in each step.
type descent float32

func (d descent) Step(x []float32) (float32, error) {
	for i := range x {
		x[i] += (float32(d) - x[i]) / 10
	}
	return 1, nil
}

func (descent) State() ([]byte, error) { return nil, nil }
func (descent) Restore([]byte) error   { return nil }

// threeGoals returns a network whose peers a, b and c descend to 0, 1 and 2 at 100 steps per second.
func threeGoals(t *testing.T, recipe string, change func(*sim.Config)) *sim.Network {
	t.Helper()
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 3})
	if err != nil {
		t.Fatal(err)
	}
	c := sim.Config{
		Graph: graph, Params: []float32{0}, Options: consensus.Options{Recipe: recipe}, Tensors: []vec.Range{{Hi: 1}},
	}
	for goal, name := range []consensus.Peer{"a", "b", "c"} {
		c.Peers = append(c.Peers, sim.Peer{
			Name: name, Trainer: descent(goal), Pace: func() consensus.Duration { return unit / 100 },
			Link: sim.Link{Latency: unit / 1000}, Limits: lifecycle.Limits{Steps: 500},
		})
	}
	change(&c)
	n, err := sim.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestAJoinedPeerEndsWithTheSameModel(t *testing.T) {
	for _, recipe := range []string{"auto", "dpsgd", "sgp", "trickle"} {
		n := threeGoals(t, recipe, func(c *sim.Config) {
			c.Peers[2].Late = true
			for i := range c.Peers {
				c.Peers[i].Limits = lifecycle.Limits{Time: consensus.Time(5 * unit)}
			}
		})
		n.Run(consensus.Time(unit))
		if err := n.Restart("c", true); err != nil || n.Machine("c").Phase() != lifecycle.Joining {
			t.Fatalf("%s: %v; c is %s", recipe, err, n.Machine("c").Phase())
		}
		n.Run(consensus.Time(30 * unit))
		a, b, c := n.Final("a"), n.Final("b"), n.Final("c")
		if len(n.Running()) > 0 || len(a)+len(b)+len(c) != 3 {
			t.Fatalf("%s: %v still run, and the final models are %v %v %v", recipe, n.Running(), a, b, c)
		}
		all, spread := slices.Concat(a, b, c), float32(0)
		if recipe == "trickle" { // its peers end close together, not identical
			spread = 0.02
		}
		if slices.Max(all)-slices.Min(all) > spread || math.Abs(float64(a[0])-1) > 0.1 {
			t.Errorf("%s: the final models are %v, want one model near 1", recipe, all)
		}
	}
}

func TestAPeerThatOutlastsTheOthersKeepsTheirData(t *testing.T) {
	for _, anchored := range []bool{true, false} {
		n := threeGoals(t, "dpsgd", func(c *sim.Config) {
			if c.Peers[2].Limits.Steps = 800; !anchored {
				c.Tensors = nil
			}
		})
		n.Run(consensus.Time(30 * unit))
		want := map[bool]float64{true: 1, false: 2}[anchored]
		if c := n.Final("c"); c == nil || math.Abs(float64(c[0])-want) > 0.1 {
			t.Errorf("anchored is %t, and c ends with %v; want %v", anchored, c, want)
		}
	}
}

func TestARewoundPeerRestartsFromAnOlderCheckpoint(t *testing.T) {
	for count, want := range map[int]uint64{0: 303, 1: 202, 9: 101} {
		n := threeGoals(t, "swift", func(c *sim.Config) { c.SaveEvery, c.Keep = unit+1, 4 })
		n.Run(consensus.Time(7 * unit / 2))
		n.Kill("a")
		n.Rewind("a", count)
		if err := n.Restart("a", false); err != nil || n.Machine("a").Steps() != want {
			t.Errorf("rewound by %d: %v, at step %d; want %d", count, err, n.Machine("a").Steps(), want)
		}
	}
}

func TestALargeNetworkEndsWithFewMemberLists(t *testing.T) {
	const peers = 640
	lists := 0
	network := fixture{
		graph: circulant(peers, 2), law: shifted, options: consensus.Options{Recipe: "auto"},
		observer: func(_ consensus.Time, _ consensus.Peer, ev consensus.Event, _ []consensus.Effect) {
			if _, ok := ev.(consensus.Rewired); ok {
				lists++
			}
		},
	}.run(t, 3)
	network.FinishAll()
	if running := network.Running(); len(running) > 0 || lists > 40*peers {
		t.Errorf("%d peers have not ended, and a peer has received %d lists on average", len(running), lists/peers)
	}
}
