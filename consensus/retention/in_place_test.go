package retention

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// survivor drives a guard in place, as the event loop and the worker do.
type survivor struct {
	*Guard
	t *testing.T
	x fragment.Vector
}

func newSurvivor(t *testing.T, layout tensor.Layout, x []float32) survivor {
	s := survivor{New(layout, consensus.Options{}), t, x}
	t.Cleanup(s.UseInPlace(len(x), checkpoint.Spool{}).Reset)
	return s
}

func (s survivor) stepped() {
	check(s.t, s.inPlace.Trained(s.x, 1))
	s.Trained(consensus.Train{}, consensus.Trained{Steps: 1})
}

func (s survivor) average(index int, other []float32) {
	lo, hi := s.inPlace.layout.Range(index % s.inPlace.layout.Count)
	p := s.inPlace.Watch(s.x)
	x, err := p.Open(lo, hi)
	check(s.t, err)
	for i := range x {
		x[i] = (x[i] + other[lo+i]) / 2
	}
	copy(other[lo:], x)
	check(s.t, p.Commit(lo, x))
	s.Mixed([]consensus.Source{{Peer: "b", Weight: 0.1, Fresh: true}}, nil)
}

// outlastInPlace is outlast with an exchange of one fragment after each step.
func outlastInPlace(t *testing.T, parts []data.Partition, together int) train.Score {
	digits, a, b := twoTrainers(t, parts)
	s, other := newSurvivor(t, layoutOf(digits), digits.Initial(1)), digits.Initial(1)
	for step := range 3000 {
		_, err := a.Step(s.x)
		check(t, err)
		if step == together {
			s.Finishing("b")
		}
		if s.stepped(); step < together {
			_, err = b.Step(other)
			check(t, err)
			s.average(step, other)
		} else if step == together {
			for index := range s.inPlace.layout.Count { // the final average
				s.average(index, other)
			}
			shared, err := digits.Evaluate(s.x)
			check(t, err)
			t.Logf("shared at step %d: accuracy %.3f, loss %.3f", step, shared.Accuracy, shared.Loss)
		} else if step == together+5 { // its link closes a little later
			s.Left("b", 1, true)
		}
	}
	final, err := digits.Evaluate(s.x)
	check(t, err)
	t.Logf("left at step %d: accuracy %.3f, loss %.3f at the end", together, final.Accuracy, final.Loss)
	return final
}

func TestSurvivorInPlaceRetainsOtherClasses(t *testing.T) {
	t.Parallel()
	for _, together := range []int{1000, 2500} {
		if final := outlastInPlace(t, halvesByClass, together); final.Accuracy <= 0.95 {
			t.Error("want an accuracy above 0.95")
		}
	}
}

func TestEarlySurvivorInPlaceKeepsLearning(t *testing.T) {
	t.Parallel()
	halves := make([]data.Partition, 2)
	alone := outlastInPlace(t, halves, 0)
	for _, together := range []int{10, 300, 1000} {
		if final := outlastInPlace(t, halves, together); final.Loss > 1.1*alone.Loss {
			t.Error("want a loss within 10 % of that of a peer that was always alone")
		}
	}
}

// opposed returns a survivor whose neighbour cancelled all its updates and has left. A step adds 1 to every value.
func opposed(t *testing.T) (s survivor, step func()) {
	layout := tensor.NewLayout([]tensor.Spec{
		{Name: "w", Shape: []int{300_000}, Type: tensor.F32},
		{Name: "count", Shape: []int{1}, Type: tensor.F32, Policy: tensor.Maximum},
	})
	s = newSurvivor(t, layout, make([]float32, layout.Params))
	s.high, s.Together = true, 1e6
	ones := slices.Repeat([]float32{1}, layout.Params)
	return s, func() {
		vec.Axpy(s.x, 1, ones)
		s.stepped()
	}
}

func TestAnAnchorInAFileHoldsWeightsButNotCounters(t *testing.T) {
	s, step := opposed(t)
	for range 40 {
		step()
	}
	weights, count := s.x[:len(s.x)-1], s.x[len(s.x)-1]
	if low, high := slices.Min(weights), slices.Max(weights); low < 2 || high > 3 || count != 40 {
		t.Errorf("weights from %v to %v and a count of %v after 40 steps", low, high, count)
	}
	s.Mixed([]consensus.Source{{Peer: "b", Weight: 0.1, Fresh: true}}, nil)
	step()
	if step(); s.Anchored() || s.inPlace.anchor.file != nil {
		t.Error("the anchor remains although a neighbour has returned")
	}
}

func TestAnAnchorThatCannotBeWrittenIsReportedOnce(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	s, step := opposed(t)
	if step(); s.inPlace.Trained(s.x, 1) == nil {
		t.Fatal("no error")
	}
	if step(); s.x[0] != 2 {
		t.Errorf("got %v after two steps", s.x[0])
	}
}
