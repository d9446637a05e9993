package train_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

func spider(period, batch int) train.SGDConfig {
	estimator := train.Estimator{Kind: train.Spider, Period: period, Batch: batch}
	return train.SGDConfig{Batch: 2, Rate: 0.1, Estimator: estimator}
}

func stateOf(t testing.TB, s train.Trainer) []byte {
	t.Helper()
	state, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// counted counts the per-sample gradients of a model.
type counted struct {
	train.Model
	gradients int
}

func (c *counted) Gradient(params []float32, b train.Batch, grad []float32) float32 {
	c.gradients += b.Rows
	return c.Model.Gradient(params, b, grad)
}

// regression returns a trainer of a line through five points with the given inputs. The mean target is 3.
func regression(t *testing.T, d train.SGDConfig, x ...float32) (*train.SGD, *counted) {
	t.Helper()
	model := &counted{Model: train.NewLinear(1)}
	s, err := train.NewSGD(model, table{features: 1, x: x, y: []float32{1, 5, 0, 2, 7}}, d, rand.NewPCG(1, 2))
	if err != nil {
		t.Fatal(err)
	}
	return s, model
}

// With equal inputs, all samples have the same gradient difference, so the estimate is the full gradient.
func TestSpiderTracksTheFullGradientAcrossMixes(t *testing.T) {
	t.Parallel()
	s, _ := regression(t, spider(7, 0), 1, 1, 1, 1, 1)
	params := []float32{0, 0}
	for step := range 20 {
		params[0] += float32(step%3 - 1) // a mix
		move := 0.1 * (params[0] + params[1] - 3)
		want := []float32{params[0] - move, params[1] - move}
		if steps(t, s, params, 1); !(vec.Distance(params, want) < 1e-5) {
			t.Fatalf("step %d: %v, want %v", step, params, want)
		}
	}
}

func TestSpiderConvergesWithAConstantRate(t *testing.T) {
	t.Parallel()
	distance := func(d train.SGDConfig, n int) float64 {
		s, _ := regression(t, d, -2, -1, 0, 1, 2)
		params := []float32{0, 0}
		steps(t, s, params, n)
		return vec.Distance(params, []float32{0.9, 3}) // the least-squares solution
	}
	reduced, plain := distance(spider(4, 0), 200), distance(train.SGDConfig{Batch: 2, Rate: 0.1}, 600)
	if !(reduced < 1e-4 && plain > 1e-2) {
		t.Errorf("distance to the optimum: spider %g, SGD with more gradients %g", reduced, plain)
	}
}

func TestSpiderGradientCount(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ period, batch, want int }{
		{0, 0, 4 * (5 + 3*4)}, {2, 0, 8 * (4 + 4)}, {4, 3, 4 * (3 + 3*4)}, {1, 99, 16 * 5},
	} {
		s, model := regression(t, spider(c.period, c.batch), -2, -1, 0, 1, 2)
		if steps(t, s, []float32{0, 0}, 16); model.gradients != c.want {
			t.Errorf("%+v: %d gradients in 16 steps", c, model.gradients)
		}
	}
}

func TestSpiderResumesExactly(t *testing.T) {
	t.Parallel()
	d := spider(4, 0)
	d.Momentum = 0.5
	for before := range 6 {
		first, params := newSGD(t, d)
		steps(t, first, params, before)
		second, _ := newSGD(t, d)
		if err := second.Restore(stateOf(t, first)); err != nil {
			t.Fatal(err)
		}
		resumed := slices.Clone(params)
		steps(t, first, params, 6)
		if steps(t, second, resumed, 6); !slices.Equal(params, resumed) {
			t.Errorf("a trainer restored at step %d differs", before)
		}
	}
}

func TestEstimatorCanChangeOnResume(t *testing.T) {
	t.Parallel()
	reduced, model := regression(t, spider(0, 0), -2, -1, 0, 1, 2)
	plain, _ := regression(t, train.SGDConfig{Batch: 2, Rate: 0.1}, -2, -1, 0, 1, 2)
	steps(t, reduced, []float32{0, 0}, 3)
	if err := plain.Restore(stateOf(t, reduced)); err != nil {
		t.Fatal(err)
	}
	if err := reduced.Restore(stateOf(t, plain)); err != nil {
		t.Fatal(err)
	}
	model.gradients = 0
	if steps(t, reduced, []float32{0, 0}, 1); model.gradients != 5 {
		t.Errorf("%d gradients, want a restart on all 5 samples", model.gradients)
	}
}

func TestSpiderRefusesDamagedState(t *testing.T) {
	t.Parallel()
	s, _ := regression(t, spider(0, 0), -2, -1, 0, 1, 2)
	fresh := stateOf(t, s)
	other, params := newSGD(t, spider(0, 0))
	steps(t, other, params, 2)
	steps(t, s, []float32{0, 0}, 1)
	state := stateOf(t, s)
	damaged := [][]byte{stateOf(t, other), append(slices.Clone(state), 0)}
	for n := len(fresh) + 1; n < len(state); n++ {
		damaged = append(damaged, state[:n])
	}
	for _, bad := range damaged {
		if s.Restore(bad) == nil || !bytes.Equal(stateOf(t, s), state) {
			t.Errorf("a damaged state of %d bytes was accepted or changed the trainer", len(bad))
		}
	}
}

func TestSpiderRestartsAfterDivergence(t *testing.T) {
	t.Parallel()
	s, _ := regression(t, spider(0, 0), -2, -1, 0, 1, 2)
	steps(t, s, []float32{float32(math.Inf(1)), 0}, 1)
	params := []float32{0, 0}
	if steps(t, s, params, 1); !vec.Finite(params) {
		t.Errorf("parameters %v", params)
	}
}

func TestSpiderStepAllocatesNothing(t *testing.T) {
	s, params := newSGD(t, spider(2, 5))
	if n := testing.AllocsPerRun(10, func() { _, _ = s.Step(params); _, _ = s.Step(params) }); n != 0 {
		t.Errorf("%v allocations per period", n)
	}
}

func TestInvalidEstimator(t *testing.T) {
	t.Parallel()
	for want, e := range map[string]train.Estimator{
		"use minibatch or spider": {Kind: "svrg"},
		"period -1":               {Kind: train.Spider, Period: -1},
		"batch -1":                {Kind: train.Spider, Batch: -1},
		"set kind: spider":        {Period: 4},
	} {
		err := train.SGDConfig{Batch: 1, Rate: 1, Estimator: e}.Validate()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", e, err, want)
		}
	}
}
