package sim_test

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/train"
)

// initialValue is a trainer that moves its peer to a distinct value once and then does nothing.
type initialValue struct {
	at   float32
	done bool
}

func (s *initialValue) Step(params []float32) (float32, error) {
	if !s.done {
		params[0], s.done = s.at, true
	}
	return 0, nil
}

func (*initialValue) State() ([]byte, error) { return nil, nil }
func (*initialValue) Restore([]byte) error   { return nil }

// Push-sum preserves the initial mean under churn: a leaving peer hands over its mass, and a joining peer brings
// almost none. Without the handover, the result would be the mean of the remaining peers.
func TestPushSumKeepsTheMeanUnderChurn(t *testing.T) {
	t.Parallel()
	const n = 8
	l := fixture{graph: circulant(n, 4), law: shifted, options: consensus.Options{Recipe: "sgp"}, seed: 3}
	l.link = sim.Link{Latency: units(0.05), Rate: 1000}
	l.trainer = func(i int) train.Trainer { return &initialValue{at: float32(i * i)} }
	network := l.build(t)
	want := 0.0
	for i := range n {
		want += float64(i*i) / n
	}
	network.Run(at(1.9)) // estimates are still far apart
	for turn := range 20 {
		who := number((5 * turn) % n)
		network.Leave(who)
		network.Run(at(4 + 4*float64(turn)))
		if got := len(network.Live()); got != n-1 {
			t.Fatalf("%d peers live after a leave", got)
		}
		if err := network.Restart(who, true); err != nil {
			t.Fatal(err)
		}
		network.Run(at(6 + 4*float64(turn)))
	}
	network.Run(at(140))
	for i, m := range network.Live() {
		if got := float64(m.Params()[0]); math.Abs(got-want) > 0.01*want {
			t.Errorf("peer %d is at %.4f, the mean was %.4f", i, got, want)
		}
	}
}

// After peers leave or die, bias-correcting recipes converge to the optimum of the remaining peers.
func TestOptimumAfterChurn(t *testing.T) {
	testkit.Numerical(t)
	for name, options := range map[string]consensus.Options{
		"gt":              {Recipe: "gt", LocalSteps: 4},
		"gt running sums": {Recipe: "gt", RunningSums: true},
		"d2":              {Recipe: "d2"},
		"sgp":             {Recipe: "sgp"},
		"dpsgd":           {Recipe: "dpsgd"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const n = 6
			l := fixture{graph: circulant(n, 4), law: homogeneous, options: options, seed: 5}
			l.link = sim.Link{Latency: units(0.02)}
			l.trainer = func(i int) train.Trainer { return quadratic{center: float32(i), eta: 0.02} }
			network := l.build(t)
			for turn := range 6 {
				now := 20 + 30*float64(turn)
				network.Run(at(now))
				who := number(turn)
				if turn%2 == 0 {
					network.Leave(who)
				} else {
					network.Kill(who)
				}
				network.Run(at(now + 12))
				if turn < 5 { // the last one does not return
					if err := network.Restart(who, true); err != nil {
						t.Fatal(err)
					}
				}
			}
			network.Run(at(1500))
			sum := 0.0
			for range 200 { // average over time, because peers are never all at the same step
				network.Run(network.Now() + at(1))
				sum += mean(network) / 200
			}
			if want := (0 + 1 + 2 + 3 + 4) / 5.0; math.Abs(sum-want) > 0.05 {
				t.Errorf("the average estimate is %.4f, the optimum %.4f", sum, want)
			}
		})
	}
}
