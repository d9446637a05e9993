package fragment

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// peer runs every task twice, in place and on Parameters that copy, and demands the same values.
type peer struct {
	t      testing.TB
	x      []float32
	stores [2]*Store
	narrow bool // its asks
}

func newPeer(t testing.TB, x []float32) *peer {
	return &peer{t: t, x: x, stores: [2]*Store{NewStore(len(x)), NewStore(len(x))}}
}

type copying struct {
	x                  []float32
	openErr, commitErr error
}

func (c copying) Open(lo, hi int) ([]float32, error) { return slices.Clone(c.x[lo:hi]), c.openErr }

func (c copying) Commit(lo int, x []float32) error {
	copy(c.x[lo:], x)
	return c.commitErr
}

func sameBits(a, b []float32) bool {
	return slices.EqualFunc(a, b, func(u, v float32) bool { return math.Float32bits(u) == math.Float32bits(v) })
}

func (p *peer) run(task protocol.Task) protocol.Outcome {
	p.t.Helper()
	access, before, twin := protocol.Access{Tasks: []protocol.Task{task}}, slices.Clone(p.x), slices.Clone(p.x)
	done, err := p.stores[0].Run(Vector(p.x), access)
	if err != nil {
		p.t.Fatal(err)
	}
	if _, err := p.stores[1].Run(copying{x: twin}, access); err != nil || !sameBits(p.x, twin) {
		p.t.Fatalf("operation %d did not commit a change (error %v)", task.Op, err)
	}
	if done.Outcomes[0].Fault != 0 && !sameBits(p.x, before) {
		p.t.Fatalf("operation %d changed the parameters despite fault %d", task.Op, done.Outcomes[0].Fault)
	}
	return done.Outcomes[0]
}

func moveTask(op protocol.Op, index int, data []byte, share float32) protocol.Task {
	return protocol.Task{Op: op, Index: index, Data: data, Share: share, Limit: math.MaxFloat32}
}

func (p *peer) ask(index int) []byte {
	return p.run(protocol.Task{Op: protocol.OpEncode, Index: index, Compact: p.narrow}).Data
}

// exchange lets p ask q about every fragment.
func (p *peer) exchange(q *peer, share, gain float32) {
	p.t.Helper()
	for i := range NewLayout(len(p.x)).Count {
		task := moveTask(protocol.OpAnswer, i, p.ask(i), 1-share)
		task.Gain, task.Compact = gain, p.narrow
		answer := q.run(task)
		if out := p.run(moveTask(protocol.OpApply, i, answer.Data, answer.Rest)); out.Fault != 0 {
			p.t.Fatalf("fragment %d: fault %d between honest peers", i, out.Fault)
		}
	}
}

func perturbed(r *rand.Rand, x []float32, deviation float64) []float32 {
	y := slices.Clone(x)
	for i := range y {
		y[i] += float32(deviation * r.NormFloat64())
	}
	return y
}

func pair(t testing.TB, params int, size, apart float64) (a, b *peer) {
	r := rand.New(rand.NewPCG(1, uint64(params)))
	x := perturbed(r, make([]float32, params), size)
	return newPeer(t, x), newPeer(t, perturbed(r, x, apart))
}

func distance(a, b []float32) (d float64) {
	for i := range a {
		d = math.Hypot(d, float64(a[i]-b[i]))
	}
	return d
}

func TestExchangeKeepsTheMeanAndWidensNoDifference(t *testing.T) {
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 0))
		size, share := math.Pow(10, 10*r.Float64()-6), r.Float32()
		a, b := pair(t, 1+r.IntN(3000), size, 0)
		a.narrow = seed%2 == 1
		for round := range 6 {
			b.x = perturbed(r, b.x, size*math.Pow(10, -2-5*r.Float64()))
			x, y := slices.Clone(a.x), slices.Clone(b.x)
			a.exchange(b, share, 0)
			for i := range x {
				rounding := 3e-7 * float64(max(x[i], -x[i], y[i], -y[i]))
				drift := (1-share)*(a.x[i]-x[i]) + share*(b.x[i]-y[i])
				if math.Abs(float64(a.x[i]-b.x[i])) > math.Abs(float64(x[i]-y[i]))+rounding ||
					math.Abs(float64(drift)) > rounding {
					t.Fatalf("seed %d, round %d: %v and %v became %v and %v", seed, round, x[i], y[i], a.x[i], b.x[i])
				}
			}
		}
	}
}

func TestPeersConvergeInFewExchanges(t *testing.T) {
	for _, c := range []struct{ size, apart float64 }{{1, 0.5}, {0.02, 1e-5}, {1000, 1}, {1e-6, 1e-7}, {0, 1e-3}} {
		a, b := pair(t, 5000, c.size, c.apart)
		before := distance(a.x, b.x)
		for range 6 {
			a.exchange(b, 0.5, 0)
		}
		if left := distance(a.x, b.x) / before; left > 0.08 {
			t.Errorf("%+v: %.3f of the distance is left", c, left)
		}
	}
}

func TestNarrowAsksConvergeToo(t *testing.T) {
	a, b := pair(t, 5000, 0.02, 1e-4)
	a.narrow = true
	before := distance(a.x, b.x)
	for range 9 {
		a.exchange(b, 0.5, 0)
	}
	if left := distance(a.x, b.x) / before; left > 0.08 {
		t.Errorf("%.3f of the distance is left", left)
	}
}

func TestNarrowAsksThatGetNoAnswerLeaveTheScales(t *testing.T) {
	a, b := pair(t, 256, 1, 1e-3)
	a.exchange(b, 0.5, 0)
	a.narrow = true
	if first := a.ask(0); len(first) != 1+narrowAskBytes || !slices.Equal(a.ask(0), first) {
		t.Errorf("the ask of %d bytes changes when it is repeated", len(first))
	}
}

// An embedding row changes rarely, so its step has shrunk to the minimum. The samples may miss a short row.
func TestRareChangesAreAveraged(t *testing.T) {
	for _, width := range []int{vec.LatticeValues, 64, 1} {
		a, b := pair(t, 2048, 0.02, 0)
		for range 20 {
			a.exchange(b, 0.5, 0)
		}
		for i := range width {
			b.x[256+i] += 1e-3
		}
		before, allowed := distance(a.x, b.x), 3
		if width == 1 { // the step only doubles
			allowed = 13
		}
		for range allowed {
			a.exchange(b, 0.5, 0)
		}
		if left := distance(a.x, b.x) / before; left > 0.3 {
			t.Errorf("row of %d: %.2f of the distance is left after %d exchanges", width, left, allowed)
		}
	}
}

func TestGainMultipliesTheProgressOfTheAnsweringPeer(t *testing.T) {
	for _, gain := range []float32{1, 2, 4, 8} {
		fast, slow := pair(t, 1000, 1, 0)
		step := perturbed(rand.New(rand.NewPCG(2, 0)), make([]float32, 1000), 1e-3)
		var start []float32
		for round := range 40 {
			if round == 20 {
				start = slices.Clone(fast.x)
			}
			for i := range step {
				slow.x[i] += step[i]
			}
			fast.exchange(slow, 0.5, gain)
		}
		got := distance(fast.x, start) / distance(step, make([]float32, 1000)) / 10
		if math.Abs(got/float64(gain)-1) > 0.15 {
			t.Errorf("gain %v multiplied the progress by %.2f", gain, got)
		}
		for range maxUnused + 1 {
			fast.exchange(slow, 0.5, 0)
		}
		if slow.stores[0].baselines[0].groups != nil {
			t.Errorf("gain %v: an unused baseline is kept", gain)
		}
	}
}

func TestOneMoveIsBounded(t *testing.T) {
	for _, c := range []struct {
		name             string
		limit, low, high float64
		robust           bool
	}{
		{"by the limit", 1, 0.99, 1.01, false},
		{"by twice the length", math.MaxFloat32, 28, 36, false},
		{"not below a hundredth of the length", 0, 0.14, 0.18, false},
		{"far below a robust limit", 1, 0.001, 0.01, true},
		{"to nothing by a robust limit of 0", 0, 0, 0, true},
	} {
		a, b := pair(t, 256, 1, 10)
		a.exchange(b, 0.5, 0)
		task, before := moveTask(protocol.OpApply, 0, nil, 1), slices.Clone(a.x)
		task.Data, task.Limit, task.Robust = b.run(moveTask(protocol.OpAnswer, 0, a.ask(0), 0)).Data, c.limit, c.robust
		a.run(task)
		if got := distance(a.x, before); got < c.low || got > c.high {
			t.Errorf("%s: moved by %v, want %v to %v", c.name, got, c.low, c.high)
		}
	}
}
