package consensus

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// Sparse differences converge as well as dense estimates, even asynchronously and with a straggler.
func TestChocoMatchesDenseEstimates(t *testing.T) {
	testkit.Numerical(t)
	const until = 600_000
	codecs := []vec.Codec{{Kind: vec.TopK, Keep: 0.05}, {}, {Kind: vec.Slim}}
	for _, c := range testkit.Scale(codecs[:1], codecs) {
		o := Options{Recipe: "choco", Codec: c}
		p := newQuadratic(t, o, 0.02)
		p.step = jitter(3, map[Peer]float64{"a": 4})
		got := p.settled(until)
		whole := Options{Recipe: "quorum", Momentum: 0.3, Gamma: p.options.Gamma}
		q := newQuadratic(t, whole, 0.02)
		q.step = jitter(3, map[Peer]float64{"a": 4})
		if want := q.settled(until); got > 1.25*want {
			t.Errorf("%+v settles %.3g from the optimum, dense estimates with the same gamma %.3g", c, got, want)
		}
		most := 0.61 // bytes per value
		if c.Keep > 0 {
			most = 0.2
		}
		if each := float64(p.bytes[true]) / float64(p.frames[true]) / quadraticSize; each > most {
			t.Errorf("%+v: %.3f bytes per value", c, each)
		}
	}
}

// Top-k of the estimates themselves never transmits the smaller values.
func TestTopValuesWithoutFeedbackMissTheOptimum(t *testing.T) {
	testkit.Study(t)
	settle := func(dropFeedback bool) float64 {
		p := newQuadratic(t, Options{Recipe: "choco"}, 0.02)
		if dropFeedback {
			p.rebuild(p.options, func(_ Peer, to *engine.Policy) { to.Link = &noFeedback{to.Link} })
		}
		return p.settled(400_000)
	}
	if with, without := settle(false), settle(true); without < 5*with {
		t.Errorf("without feedback %.3g from the optimum, with it %.3g", without, with)
	}
}

// noFeedback sends the largest values of the estimate, and zeros for the others.
type noFeedback struct{ engine.Link }

func (f *noFeedback) Encode(m *engine.Machine, n *engine.Neighbour) (Estimate, bool) {
	zero := make([]float32, len(m.Params()))
	e := m.Last()
	top := slices.Clone(zero)
	for _, i := range vec.Largest(e.Params, zero, (len(zero)+4)/5) {
		top[i] = e.Params[i]
	}
	e.Params = top
	return e, true
}

func TestChocoDefaults(t *testing.T) {
	o := compose(t, Options{Recipe: "choco"}).Options
	if o.Codec != (vec.Codec{Kind: vec.TopK, Keep: 0.2}) || o.Gamma < 0.299 || o.Gamma > 0.301 || o.Momentum != 0.3 {
		t.Errorf("filled in %+v", o)
	}
	o = compose(t, Options{Recipe: "choco", Codec: vec.Codec{Kind: vec.TopK, Keep: 0.01}}).Options
	if o.Gamma > 0.0151 {
		t.Errorf("gamma %v for a hundredth of the values", o.Gamma)
	}
	if _, err := Compose(Options{Recipe: "choco", Gamma: 1}, nil); err == nil {
		t.Error("gamma 1 with top-k is accepted")
	}
}
