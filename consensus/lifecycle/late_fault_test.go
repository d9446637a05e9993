package lifecycle_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func (r *run) wait(d consensus.Duration) { r.Run(r.Now().Add(d)) }

var lateFaults = map[string]func(r *run, vertex int){
	"pause": func(r *run, i int) {
		r.Pause(peerName(i))
		r.wait(5 * consensus.Second)
		r.Resume(peerName(i))
	},
	"short partition": func(r *run, i int) {
		r.Side(peerName(i), 1)
		r.wait(consensus.Second)
		r.Side(peerName(i), 0)
	},
	"long partition": func(r *run, i int) {
		r.Side(peerName(i), 1)
		r.wait(8 * consensus.Second)
		r.Side(peerName(i), 0)
	},
	"kill": func(r *run, i int) { r.Kill(peerName(i)) },
	"restart": func(r *run, i int) {
		r.Kill(peerName(i))
		r.wait(4 * consensus.Second)
		r.restart(i, i%2 == 0)
	},
}

// One peer has a fault during the last 5 % of the run, or during the ending.
func TestAFaultNearTheEndLeavesOneModel(t *testing.T) {
	testkit.Numerical(t)
	const total = 200
	for name, fault := range lateFaults {
		for seed := range uint64(testkit.Scale(*faultSeeds/4, *faultSeeds)) {
			random := rand.New(rand.NewPCG(seed, 1))
			peers, recipe := 3+random.IntN(4), gaining[seed%2]
			r := newRun(t, recipe, total, equal(peers), eachPeer(func(r *run, i int) {
				r.config.Peers[i].Link.Latency = stepTime / 2
			}))
			victim := random.IntN(peers)
			r.runUntil(func() bool { return r.Machine("p0").Position() > 0.95*total })
			at := r.Now().Add(stepTime.Times(16 * random.Float64() * random.Float64()))
			r.runUntil(func() bool { return r.Now() >= at || r.Machine(peerName(victim)).Lineage().Final })
			confirmed := r.Machine(peerName(victim)).Lineage().Final // so nobody waits for it
			fault(r, victim)
			lost := name == "kill" || name == "restart" && confirmed
			r.wait(20 * consensus.Second)
			model := r.Final(peerName((victim + 1) % peers))
			for i := range peers {
				killed := lost && i == victim
				if x := r.Final(peerName(i)); !killed && (x == nil || !slices.Equal(x, model)) {
					t.Errorf("%s of p%d, seed %d, %s: p%d lacks the model; %v still run; %v", name, victim, seed, recipe, i,
						r.Running(), r.effects)
					break
				}
			}
		}
	}
}
