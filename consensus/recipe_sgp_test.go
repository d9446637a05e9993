package consensus

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/internal/ledger"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// The mass at peers and in transit is constant.
func TestPushSumKeepsItsMass(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 8).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		w := newNetwork(t, randomGraph(root, n), Options{Recipe: "sgp"}, spread)
		w.step, w.latency = jitter(root, map[Peer]float64{"b": 4}), delays(root, 3000)
		count, every := 0, rapid.IntRange(2, 9).Draw(r, "lost")
		w.loseSilently = func(Peer, Peer) bool { count++; return count%every == 0 }
		w.run(200_000)
		weight, sum, want := 0.0, 0.0, 0.0
		for i, p := range w.names {
			m := w.peers[p]
			mass := m.State().Mass
			weight, sum = weight+mass, sum+mass*float64(m.Params()[0])
			want += float64(i * i)
			for _, n := range m.engine.Neighbours() {
				transit := w.inTransit(p, n.Name)
				weight, sum = weight+transit.Weight, sum+first(transit.Vector)
			}
		}
		if math.Abs(weight-float64(n)) > 1e-9 || math.Abs(sum-want) > 1e-4*max(1, want) {
			r.Fatalf("weight %v of %d, sum %v, want %v", weight, n, sum, want)
		}
	})
}

func first(x []float32) float64 {
	if x == nil {
		return 0
	}
	return float64(x[0])
}

// Neither a straggler nor lost messages bias the result. Mass accumulates at the slow peer and weights its updates.
func TestPushSumKeepsTheOptimum(t *testing.T) {
	testkit.Study(t)
	for _, o := range []Options{{Recipe: "sgp"}, {Recipe: "sgp", Overlap: 2}} {
		for _, factor := range []float64{1, 4} {
			if got, _ := runSkewed(t, o, factor, 3_000_000); math.Abs(got-1) > 0.03 {
				t.Errorf("%s, %v times slower: %.4f, want 1", describe(o), factor, got)
			}
		}
	}
	for _, overlap := range []int{0, 2} {
		o := Options{Recipe: "sgp", Overlap: overlap}
		w := newNetwork(t, ring(6, 2), o, func(_ int, c *Config) { c.Params = []float32{0} })
		w.step, w.learn = jitter(2, map[Peer]float64{"a": 4}), towards(0.02, skewedData)
		count := 0
		w.loseSilently = func(Peer, Peer) bool { count++; return count%5 == 0 }
		w.run(3_000_000)
		if got := w.peers["c"].Params()[0]; math.Abs(float64(got)-1) > 0.1 {
			t.Errorf("overlap %d, a fifth lost: %.4f, want 1", overlap, got)
		}
		a, c := w.peers["a"].State().Mass, w.peers["c"].State().Mass
		if overlap == 0 && a < 2*c {
			t.Errorf("the slow peer has the weight %.3f, another %.3f", a, c)
		}
	}
}

// With the paper's constant step, one of six peers that is four times slower counts 1/21 instead of 1/6.
func TestPushSumWithAConstantStepIsBiased(t *testing.T) {
	testkit.Study(t)
	warned := compose(t, Options{Recipe: "sgp", RateCap: 1})
	if len(warned.Warnings) != 1 || !strings.HasPrefix(warned.Warnings[0].ID, "W010") {
		t.Errorf("rate_cap 1: %v", warned.Warnings)
	}
	if got, _ := runSkewed(t, warned.Options, 4, 3_000_000); math.Abs(got-6.0/21) > 0.02 {
		t.Errorf("rate_cap 1 settles at %.4f, want %.4f", got, 6.0/21)
	}
	if got, _ := runSkewed(t, Options{Recipe: "sgp", RateCap: 2}, 4, 3_000_000); math.Abs(got-6*2.0/22) > 0.03 {
		t.Errorf("rate_cap 2 settles at %.4f, want %.4f", got, 6*2.0/22)
	}
	if got, _ := runSkewed(t, Options{Recipe: "sgp"}, 10, 3_000_000); math.Abs(got-1) > 0.05 {
		t.Errorf("ten times slower: %.4f, want 1", got)
	}
}

// transport returns the amount and the weight that arrive when a peer sends mass.
type transport func(from, to int, round uint64, amount, weight float64) (float64, float64)

// pushSumReference runs the paper's synchronous push-sum on skewedData. It returns the total weight and the largest
// estimate.
func pushSumReference(rounds uint64, carry transport) (weight, largest float64) {
	g := ring(6, 2)
	x, w := make(table, 6), table{1, 1, 1, 1, 1, 1}
	for round := uint64(1); round <= rounds; round++ {
		z := make(table, 6)
		for i := range z {
			z[i] = x[i] / w[i]
		}
		x = x.plus(1, z.step())
		nextX, nextW := make(table, 6), make(table, 6)
		for i := range 6 {
			nextX[i], nextW[i] = nextX[i]+x[i]/5, nextW[i]+w[i]/5
			for _, j := range g.Neighbours(i) {
				amount, more := carry(i, j, round, x[i]/5, w[i]/5)
				nextX[j], nextW[j] = nextX[j]+amount, nextW[j]+more
			}
		}
		x, w = nextX, nextW
		weight, largest = 0, 0
		for i := range 6 {
			weight, largest = weight+w[i], max(largest, math.Abs(x[i]/w[i]))
		}
	}
	return weight, largest
}

// If lost messages lose their mass, the weights vanish and the estimates diverge. Ledgers prevent that.
func TestPushSumOverLossyLinks(t *testing.T) {
	lost := func(from, to int, round uint64) bool {
		return seed.Derive(7, "lost", fmt.Sprint(from, to, round))%5 == 0
	}
	weight, largest := pushSumReference(400, func(from, to int, round uint64, amount, weight float64) (float64, float64) {
		if lost(from, to, round) {
			return 0, 0
		}
		return amount, weight
	})
	if weight > 1e-20 || largest < 1e6 {
		t.Errorf("without ledgers: weight %v, largest estimate %v, want 0 and divergence", weight, largest)
	}
	var senders, receivers [6][6]ledger.Ledger
	weight, largest = pushSumReference(400, func(from, to int, round uint64, amount, weight float64) (float64, float64) {
		sender, receiver := &senders[from][to], &receivers[from][to]
		sender.Give(round, []float32{float32(amount)}, weight)
		if lost(from, to, round) {
			return 0, 0
		}
		more, reason := receiver.Take(sender.Attach(Estimate{Seq: round}))
		if reason != "" {
			t.Fatal(reason)
		}
		sender.Acknowledge(round)
		return float64(more.Vector[0]), more.Weight
	})
	if weight < 4 || weight > 6 || largest > 1.2 {
		t.Errorf("over ledgers: weight %v, largest estimate %v, want almost 6 and about 1", weight, largest)
	}
}

// Without training, estimates stay within their initial range, because mass is lost or duplicated only together with
// its weight.
func TestPushSumStaysWithinItsRange(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		n, root := rapid.IntRange(2, 7).Draw(r, "peers"), rapid.Uint64().Draw(r, "seed")
		o := Options{Recipe: "sgp", Overlap: rapid.IntRange(0, 3).Draw(r, "overlap")}
		w := newNetwork(t, randomGraph(root, n), o, func(i int, c *Config) { c.Params = []float32{float32(i)} })
		w.step, w.latency = jitter(root, map[Peer]float64{"b": 3}), delays(root, 2500)
		count, every := 0, rapid.IntRange(2, 9).Draw(r, "lost")
		w.loseSilently = func(Peer, Peer) bool { count++; return count%every == 0 }
		flap(w, root, rapid.IntRange(0, 12).Draw(r, "flaps"))
		w.check = func(p Peer, m *Machine, ev Event, _ []Effect) {
			if x := m.Params()[0]; !(x >= -0.001 && x <= float32(n)-0.999) {
				r.Fatalf("%s is at %v after %s, the peers started from 0 to %d", p, x, ev, n-1)
			}
		}
		w.run(200_000)
	})
}

// inTransit returns what a peer has given to a neighbour and the neighbour has not mixed yet.
func (w *network) inTransit(from, to Peer) (sum ledger.Delta) {
	sender, receiver := w.peers[from].State(), w.peers[to].State()
	out, in := savedLedger(sender, to), savedLedger(receiver, from)
	for i, d := range out.Given {
		sum.Add(ledger.Delta{Weight: d.Weight, Vector: sender.Vectors[fmt.Sprintf("given/%s/%d", to, i)]})
	}
	for i, d := range in.Taken {
		vector := receiver.Vectors[fmt.Sprintf("taken/%s/%d", from, i)]
		if i == len(in.Taken)-1 && vector != nil {
			sum.Add(ledger.Delta{Weight: -d.Weight, Vector: vec.Scaled(-1, vector)})
		}
		if d.Seq == out.Base { // the receiver still counts from an earlier base
			sum.Add(ledger.Delta{Weight: d.Weight, Vector: vector})
		}
	}
	sum.Add(ledger.Delta{Weight: in.Due, Vector: receiver.Vectors["due/"+string(from)]})
	return sum
}

func savedLedger(s State, peer Peer) LedgerState {
	for _, n := range s.Neighbours {
		if n.Name == peer && n.Ledger != nil {
			return *n.Ledger
		}
	}
	return LedgerState{}
}
