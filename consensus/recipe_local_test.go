package consensus

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
)

// uneven is a network of 16 peers with different local optima, three of them four times slower.
type uneven struct {
	*network
	points map[Peer][]float32
}

func newUneven(t *testing.T, o Options) uneven {
	t.Helper()
	u := uneven{points: map[Peer][]float32{}}
	u.network = newNetwork(t, ring(16, 2), o, func(_ int, c *Config) { c.Params = make([]float32, pointSize) })
	for _, p := range u.names {
		stream := seed.Stream(5, "point", string(p))
		for range pointSize {
			u.points[p] = append(u.points[p], float32(stream.NormFloat64()))
		}
	}
	u.learn = towards(0.002, u.points)
	u.step = jitter(2, map[Peer]float64{"c": 4, "h": 4, "m": 4})
	return u
}

// bias returns the squared distance of the average estimate to the average of the points.
func (u uneven) bias() float64 {
	sum := 0.0
	for i := range pointSize {
		d := 0.0
		for _, p := range u.names {
			d += float64(u.peers[p].Params()[i]-u.points[p][i]) / 16
		}
		sum += d * d
	}
	return sum
}

// As FedNova shows, unequal numbers of local steps bias the average, and normalising the updates removes the bias.
func TestUnequalWorkMovesTheOptimum(t *testing.T) {
	testkit.Study(t)
	bias := map[string]float64{}
	for name, o := range map[string]Options{
		"plain":      {Recipe: "dpsgd", Budget: 8000},
		"normalised": {Recipe: "dpsgd", Budget: 8000, Normalise: true},
		"equal":      {Recipe: "dpsgd", LocalSteps: 8},
		"budget":     {Recipe: "budget"},
		"local":      {Recipe: "local", Budget: 8000, Weights: Constant},
	} {
		u := newUneven(t, o)
		u.run(12_000_000) // long enough for lockstep with the slow peers
		bias[name] = u.bias()
		t.Logf("%s: %.2g", name, bias[name])
	}
	if bias["plain"] < 2e-2 {
		t.Errorf("without normalise the average is off by %.2g only", bias["plain"])
	}
	for _, name := range []string{"normalised", "equal", "budget", "local"} {
		if bias[name] > bias["plain"]/25 {
			t.Errorf("%s is off by %.2g, without normalise it is %.2g", name, bias[name], bias["plain"])
		}
	}
}

// As in PR-SGD, blocks of eight steps need about an eighth of the messages at the same throughput.
func TestLocalSendsAnEighth(t *testing.T) {
	run := func(o Options) uneven {
		u := newUneven(t, o)
		u.run(1_000_000)
		return u
	}
	seldom, often := run(Options{Recipe: "local"}), run(Options{Recipe: "quorum"})
	if got, all := seldom.sent["Estimate"], often.sent["Estimate"]; got > all/6 {
		t.Errorf("local sends %d estimates, quorum %d", got, all)
	}
	steps := func(u uneven) (sum uint64) {
		for _, m := range u.peers {
			sum += m.Steps()
		}
		return sum
	}
	if steps(seldom) < steps(often)*9/10 {
		t.Errorf("local does %d steps, quorum %d", steps(seldom), steps(often))
	}
}

func TestDefaultsOfLocal(t *testing.T) {
	for _, c := range []struct {
		o         Options
		steps     int
		normalise bool
	}{
		{Options{Recipe: "local"}, 8, false},
		{Options{Recipe: "local", LocalSteps: 3}, 3, false},
		{Options{Recipe: "local", Budget: Second}, 8, true},
		{Options{Recipe: "local", Budget: Second, Share: BySpeed}, 8, false},
		{Options{Recipe: "local", Momentum: 0.5}, 8, false},
		{Options{Recipe: "budget"}, 8, true},
		{Options{Recipe: "budget", Momentum: 0.5}, 8, true},
		{Options{Recipe: "quorum", Budget: Second, Normalise: true}, 1, true},
	} {
		got, err := Compose(c.o, ring(6, 1))
		if err != nil || got.Options.LocalSteps != c.steps || got.Options.Normalise != c.normalise || got.Warnings != nil {
			t.Errorf("%+v: got %+v, %v", c.o, got, err)
		}
	}
	_, err := Compose(Options{Recipe: "quorum", Budget: Second, Normalise: true, Share: BySpeed}, nil)
	if err == nil || !strings.Contains(err.Error(), "normalise does not go with share speed") {
		t.Errorf("both corrections at once: %v", err)
	}
	c := compose(t, Options{Recipe: "quorum", Budget: Second})
	if len(c.Warnings) != 1 || c.Warnings[0].ID != "W009 unequal-work" {
		t.Errorf("a budget alone: %v", c.Warnings)
	}
}

// Rounds of a budget last equally long although one peer is four times slower.
func TestBudgetRoundsLastTheBudget(t *testing.T) {
	for name, o := range map[string]Options{"given": {Recipe: "budget", Budget: 8000}, "usual": {Recipe: "budget"}} {
		u := newUneven(t, o)
		u.run(1_000_000)
		if rounds := u.peers["a"].Round(); rounds < 100 || rounds > 140 {
			t.Errorf("%s: %d rounds in the time of 125 budgets", name, rounds)
		}
		if a, c := u.peers["a"].Steps(), u.peers["c"].Steps(); c*3 > a || c*5 < a {
			t.Errorf("%s: %d steps, and %d of a peer four times slower", name, a, c)
		}
	}
}
