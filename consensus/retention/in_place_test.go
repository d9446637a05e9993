package retention

import (
	"errors"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/vec"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// memory is a Storage that can be made to fail.
type memory struct {
	values []float32
	err    error
}

func (m *memory) Write(lo int, x []float32) error {
	m.values = append(m.values, make([]float32, max(0, lo+len(x)-len(m.values)))...)
	copy(m.values[lo:], x)
	return m.err
}

func (m *memory) Read(lo int, x []float32) error {
	copy(x, m.values[lo:])
	return m.err
}

func (m *memory) Release() { m.values = nil }

// survivor drives a guard in place, as a machine and its driver do.
type survivor struct {
	*Guard
	inPlace *InPlace
	storage *memory
	t       *testing.T
	x       fragment.Vector
}

func newSurvivor(t *testing.T, tensors []vec.Range, x []float32) survivor {
	storage := &memory{}
	return survivor{New(Config{Tensors: tensors, InPlace: true}), NewInPlace(len(x), tensors, storage), storage, t, x}
}

func (s survivor) stepped() {
	survival, err := s.inPlace.Trained(s.x, 1, s.Anchoring())
	check(s.t, err)
	s.Trained(consensus.Train{}, consensus.Trained{Steps: 1, Survival: survival})
}

func (s survivor) average(index int, other []float32) {
	lo, hi := s.inPlace.layout.Range(index % s.inPlace.layout.Count)
	p := s.inPlace.Watch(s.x, s.Anchoring())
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
	s, other := newSurvivor(t, tensorsOf(digits), digits.Initial(1)), digits.Initial(1)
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
	testkit.Numerical(t)
	for _, together := range []int{1000, 2500} {
		if final := outlastInPlace(t, halvesByClass, together); final.Accuracy <= 0.95 {
			t.Error("want an accuracy above 0.95")
		}
	}
}

func TestEarlySurvivorInPlaceKeepsLearning(t *testing.T) {
	testkit.Numerical(t)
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
	const weights = 300_000 // a counter follows them
	s = newSurvivor(t, []vec.Range{{Hi: weights}}, make([]float32, weights+1))
	s.high, s.together = true, 1e6
	ones := slices.Repeat([]float32{1}, weights+1)
	return s, func() {
		vec.Axpy(s.x, 1, ones)
		s.stepped()
	}
}

func TestAStoredAnchorHoldsWeightsButNotCounters(t *testing.T) {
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
	if step(); s.Anchored() || s.storage.values != nil {
		t.Error("the anchor remains although a neighbour has returned")
	}
}

func TestAnAnchorThatCannotBeWrittenIsReportedOnce(t *testing.T) {
	s, step := opposed(t)
	s.storage.err = errors.New("no space left")
	step()
	if _, err := s.inPlace.Trained(s.x, 1, s.Anchoring()); err == nil {
		t.Fatal("no error")
	}
	if step(); s.x[0] != 2 {
		t.Errorf("got %v after two steps", s.x[0])
	}
}

// onDevice is a vector that adds moves itself.
type onDevice struct{ fragment.Vector }

func (d onDevice) Add(lo, hi int, m vec.LatticeMove) (bool, error) {
	for i := lo; i < hi; i++ {
		d.Vector[i] += m.At(i - lo)
	}
	return true, nil
}

func TestAMoveOnADeviceCountsAsAnExchange(t *testing.T) {
	s := newSurvivor(t, nil, make([]float32, vec.LatticeValues))
	back := vec.LatticeMove{{Factor: -0.75}}
	copy(back[0].Diff[:], slices.Repeat([]byte{0x11}, vec.LatticeBytes))
	p := watched{p: onDevice{s.x}, InPlace: s.inPlace}
	for range 2 * driftSamples {
		_, err := p.Open(0, len(s.x))
		check(t, err)
		for i := range s.x {
			s.x[i]++
		}
		s.stepped()
		_, err = p.Add(0, len(s.x), back)
		check(t, err)
	}
	if got := *s.inPlace.survival(); got < 0.249 || got > 0.251 {
		t.Errorf("%v of the updates survives, want a quarter", got)
	}
	p.capture = true
	if added, _ := p.Add(0, len(s.x), back); added {
		t.Error("a fragment that the anchor needs was moved without being read")
	}
}
