package engine

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/property"
)

// If the estimate moved during a block, the update is added to the moved estimate.
func TestUpdateIsAddedToAMovedEstimate(t *testing.T) {
	m := newMachine(5, Settings{})
	m.block.Start, m.model.params = []float32{1}, []float32{5}
	m.block.moved = true
	m.Advance(protocol.Trained{Params: []float32{4}}, 1)
	if m.model.params[0] != 8 {
		t.Errorf("at %v, want 5 + (4 - 1)", m.model.params)
	}
	m.block.moved = false
	params := []float32{7}
	m.Advance(protocol.Trained{Params: params}, 1)
	if &m.model.params[0] != &params[0] {
		t.Error("the trainer's vector was copied although nothing moved")
	}
	m.Advance(protocol.Trained{Params: params}, 2)
	if m.model.params[0] != 7+2*(7-1) {
		t.Errorf("scaled: at %v", m.model.params)
	}
}

// The reference computes the definition in float64.
func TestMomentumMatchesReference(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		stream := seed.Stream(rapid.Uint64().Draw(r, "seed"), "momentum")
		beta := rapid.Float64Range(0.1, 0.95).Draw(r, "beta")
		m := newMachine(5, Settings{Momentum: beta})
		x, v := 1.0, 0.0
		m.model.params = []float32{1}
		for range 20 {
			start, learned, pulled := x, stream.NormFloat64(), stream.NormFloat64()
			m.block.Start = m.model.params
			m.model.params = []float32{m.model.params[0] + float32(learned)}
			m.ApplyMomentum()
			x += learned + beta*v
			m.model.params = []float32{m.model.params[0] + float32(pulled)} // the mix
			x += pulled
			m.updateMomentum()
			v = beta*v + (1-beta)*(x-start)
			if math.Abs(float64(m.model.params[0])-x) > 1e-3*(1+math.Abs(x)) {
				r.Fatalf("at %v, by definition %v", m.model.params[0], x)
			}
		}
	})
}

// An update is scaled to the upper median of the known block lengths, and is not enlarged beyond MaxCorrection steps.
func TestNormaliser(t *testing.T) {
	for _, c := range []struct {
		steps int
		works []int
		want  float32
	}{
		{4, nil, 1},
		{4, []int{8, 8}, 2},
		{16, []int{8, 8}, 0.5},
		{2, []int{4}, 2},
		{8, []int{0, 0, 4}, 1},
		{1, []int{99, 99}, 8},
		{3, []int{99, 99}, 8. / 3},
		{10, []int{99, 99}, 1},
	} {
		m := &Machine{}
		for _, work := range c.works {
			n := &Neighbour{Live: true}
			n.Replica.Work = work
			m.view.neighbours = append(m.view.neighbours, n, &Neighbour{})
		}
		if got := m.normaliser(c.steps); math.Abs(float64(got-c.want)) > 1e-7 {
			t.Errorf("%d steps among %v: times %v, want %v", c.steps, c.works, got, c.want)
		}
	}
	if got := (&Machine{}).normaliser(0); got != 1 {
		t.Errorf("a block without steps: times %v", got)
	}
}
