package retention

import (
	"runtime"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

var halvesByClass = []data.Partition{
	{OnlyClasses: []string{"0", "1", "2", "3", "4"}}, {OnlyClasses: []string{"5", "6", "7", "8", "9"}},
}

func twoTrainers(t *testing.T, parts []data.Partition) (digits *task.Task, a, b train.Trainer) {
	digits, err := task.Load(t.Context(), settings.DefaultTrain().Spec())
	check(t, err)
	shards, err := digits.Split(parts, 1)
	check(t, err)
	a, err = digits.Trainer(shards[0], 1, "a")
	check(t, err)
	b, err = digits.Trainer(shards[1], 1, "b")
	check(t, err)
	return digits, a, b
}

func tensorsOf(model *task.Task) []vec.Range {
	return tensor.NewLayout(tensor.Float32Specs(model.Tensors())).Averaged()
}

// outlast trains the digits on two peers in lockstep, then on one of them up to step 3000. It returns the scores of
// the shared model and of the final one.
func outlast(t *testing.T, parts []data.Partition, together int) (shared, final train.Score) {
	digits, a, b := twoTrainers(t, parts)
	r, x := New(Config{Tensors: tensorsOf(digits)}), digits.Initial(1)
	step := func(trainer train.Trainer) []float32 {
		next := vec.Clone(x)
		_, err := trainer.Step(next)
		check(t, err)
		return next
	}
	own := func() []float32 {
		return r.Trained(consensus.Train{Params: x}, consensus.Trained{Params: step(a), Steps: 1})
	}
	for range together {
		x = vec.Mix(make([]float32, len(x)), own(), []float32{0.5}, [][]float32{step(b)})
		r.Mixed([]consensus.Source{{Peer: "b", Weight: 0.5, Fresh: true}}, x)
	}
	shared, err := digits.Evaluate(x)
	check(t, err)
	r.Left("b", 1, false)
	for range 3000 - together {
		x = own()
		r.Mixed(nil, x)
	}
	final, err = digits.Evaluate(r.Model(x))
	check(t, err)
	t.Logf("left at step %d: accuracy %.3f to %.3f, loss %.3f to %.3f",
		together, shared.Accuracy, final.Accuracy, shared.Loss, final.Loss)
	return shared, final
}

func TestSurvivorRetainsOtherClasses(t *testing.T) {
	testkit.Numerical(t)
	for _, together := range []int{600, 1000, 2500} {
		if _, final := outlast(t, halvesByClass, together); final.Accuracy <= 0.95 {
			t.Error("want an accuracy above 0.95")
		}
	}
}

// The loss shows any change in the arithmetic of the anchor, which would change the hashes of trained models.
func TestAnchoredTrainingIsReproducible(t *testing.T) {
	t.Parallel()
	_, whole := outlast(t, halvesByClass, 300)
	inPlace := outlastInPlace(t, halvesByClass, 300)
	got, want := [2]float64{whole.Loss, inPlace.Loss}, [2]float64{0.46423697466201586, 1.1293117735508948}
	if runtime.GOARCH == "amd64" && got != want {
		t.Errorf("the losses with vectors and in place are %v, want %v", got, want)
	}
}

func TestEarlySurvivorKeepsLearning(t *testing.T) {
	testkit.Numerical(t)
	halves := make([]data.Partition, 2)
	_, alone := outlast(t, halves, 0)
	for _, together := range []int{10, 300, 1000} {
		if _, final := outlast(t, halves, together); final.Loss > 1.1*alone.Loss {
			t.Error("want a loss within 10 % of that of a peer that was always alone")
		}
	}
}

func TestASurvivorIsAnchoredOnlyIfSkewWasMeasured(t *testing.T) {
	config := Config{Tensors: []vec.Range{{Hi: 1}}}
	for _, survives := range []float32{0.1, 1} {
		for together := range 100 {
			r, x := New(config), []float32{0}
			from := []consensus.Source{{Peer: "b", Weight: 0.5, Fresh: true}}
			r.Mixed(from, x)
			for range together {
				r.Trained(consensus.Train{Params: x}, consensus.Trained{Params: []float32{x[0] + 1}, Steps: 1})
				x = []float32{x[0] + survives}
				r.Mixed(from, x)
			}
			r.Left("b", 6, false)
			restored, state := New(config), consensus.State{Vectors: map[string][]float32{}}
			r.Save(&state)
			restored.Restore(state, 1)
			r.updateAnchor()
			restored.updateAnchor()
			want := survives < 1 && together >= driftStride
			if r.Anchored() != want || restored.Anchored() != want {
				t.Errorf("%g of %d steps survives: anchored is %t, and %t after a restart",
					survives, together, r.Anchored(), restored.Anchored())
			}
		}
	}
}

func TestAnchorConditions(t *testing.T) {
	robust := Config{MinPartners: 3, Attackers: 1}
	for _, c := range []struct {
		name           string
		config         Config
		leave          int // of five neighbours
		finished, want bool
	}{
		{name: "one fails", leave: 1},
		{name: "all fail", leave: 5, want: true},
		{name: "one finishes", leave: 1, finished: true, want: true},
		{name: "pooled data", config: Config{Disabled: true}, leave: 5},
		{name: "an attacker may have finished", config: robust, leave: 1, finished: true},
		{name: "too few for the rule", config: robust, leave: 3, want: true},
	} {
		r, x := New(c.config), []float32{0}
		var all []consensus.Source
		for _, name := range "abcde" {
			all = append(all, consensus.Source{Peer: consensus.Peer(name), Weight: 0.1, Fresh: true})
		}
		r.Mixed(all, x)
		r.Trained(consensus.Train{Params: x}, consensus.Trained{Params: []float32{1}, Steps: driftStride})
		r.Mixed(all, x) // cancels the update
		for _, s := range all[:c.leave] {
			r.Left(s.Peer, 1, c.finished)
		}
		if r.updateAnchor(); (r.anchor != nil) != c.want {
			t.Errorf("%s: anchored is %t", c.name, !c.want)
		}
		r.Mixed(all, x)
		if r.updateAnchor(); r.anchor != nil {
			t.Errorf("%s: still anchored after all came back", c.name)
		}
	}
}

func TestSilentNeighbourLeavesNoStaleModel(t *testing.T) {
	r, x := New(Config{Tensors: []vec.Range{{Hi: 1}}}), []float32{0}
	r.Mixed([]consensus.Source{{Peer: "b", Weight: 0.5, Fresh: true}}, x)
	for range 500 {
		x = r.Trained(consensus.Train{Params: x}, consensus.Trained{Params: []float32{x[0] + 1}, Steps: 1})
	}
	if got := r.Model(x)[0]; got < 500-driftWindow-1 {
		t.Errorf("the model is that of step %g of 500", got)
	}
}

func TestModelOfAShortRunHasItsLastSteps(t *testing.T) {
	d := drift{tensors: []vec.Range{{Hi: 1}}}
	d.update([]float32{0}, 2)
	x := []float32{3}
	d.record(consensus.Train{Params: []float32{0}}, consensus.Trained{Steps: 3, Params: x}, 1)
	if d.update(x, 2); d.Model(x)[0] != 3 {
		t.Errorf("got %v, want %v", d.Model(x), x)
	}
}

func TestARestoredGuardContinuesIdentically(t *testing.T) {
	config := Config{Tensors: []vec.Range{{Hi: 2}}}
	step := func(r *Guard, x []float32) []float32 {
		done := consensus.Trained{Params: []float32{x[0] + 1, x[1] + x[0]}, Steps: 1}
		return r.Trained(consensus.Train{Params: x}, done)
	}
	r, x := New(config), []float32{0, 0}
	for range 50 {
		step(r, x)
		r.Mixed([]consensus.Source{{Peer: "b", Weight: 0.5, Fresh: true}}, x)
	}
	r.Left("b", 2, true)
	x = step(r, []float32{3, 1})
	state := consensus.State{Vectors: map[string][]float32{}}
	r.Save(&state)
	restored := New(config)
	restored.Restore(state, 2)
	if got, want := step(restored, x), step(r, x); !restored.Anchored() || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	r.survival, r.credit = 0, driftLimit/2 // as after a short measurement
	r.Save(&state)
	if restored.Restore(state, 2); restored.similarity() != r.similarity() {
		t.Errorf("restored a similarity of %v, want %v", restored.similarity(), r.similarity())
	}
	other := New(config)
	if other.Restore(state, 3); other.Anchored() {
		t.Error("restored the vectors of another model")
	}
}
