package task

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
)

// Task is a data set, a model and an optimizer. It is immutable; any number of goroutines may use it.
type Task struct {
	Spec   Spec // with defaults
	split  *data.Split
	hidden []int
	size   int
}

// Load reads the data of a spec, unless the context ends first. Tasks with the same data share its memory.
func Load(ctx context.Context, s Spec) (*Task, error) {
	s = s.WithDefaults()
	if err := s.Validate(); err != nil {
		return nil, err
	}
	split, err := await(ctx, func() (*data.Split, error) { return read(ctx, s) })
	if err != nil {
		return nil, data.Unusable(err)
	}
	return newTask(s, split)
}

func newTask(s Spec, split *data.Split) (t *Task, err error) {
	t = &Task{Spec: s, split: split}
	if t.hidden, err = s.hidden(); err != nil {
		return nil, err
	}
	if t.Tuned() {
		t.tune()
	}
	if t.size = train.Size(t.Tensors()); t.size > maxSize {
		return nil, data.Unusable(fmt.Errorf("model %s has %d parameters: a built-in model has at most %d",
			s.Model, t.size, maxSize))
	}
	return t, nil
}

// maxSize limits a model to a gigabyte of parameters. A peer holds ten or more such vectors, so without a limit a
// typing mistake could exhaust the machine's memory.
const maxSize = 1 << 28

// Model returns a new model with its own scratch memory, for one trainer.
func (t *Task) Model() train.Model {
	features, classes := t.split.Train.Features(), len(t.Classes())
	switch {
	case t.Spec.Model == "softmax":
		return train.NewSoftmax(features, classes)
	case t.Spec.Model == "linear":
		return train.NewLinear(features)
	case t.Spec.Kind == Regression:
		return train.NewRegressor(features, t.hidden)
	}
	return train.NewMLP(features, t.hidden, classes)
}

// Tensors names the parts of the parameter vector.
func (t *Task) Tensors() []train.Tensor { return t.Model().Tensors() }

// Size returns the number of parameters.
func (t *Task) Size() int { return t.size }

// Initial returns the estimate that every peer of a run starts from.
func (t *Task) Initial(root uint64) []float32 { return t.Model().Init(seed.Stream(root, "init")) }

// Train returns the training data. The split into training and held-out data does not depend on the run's seed.
func (t *Task) Train() data.Subset { return t.split.Train }

// Test returns the held-out data.
func (t *Task) Test() data.Subset { return t.split.Test }

// Classes returns the names of the classes in order; nil for a regression.
func (t *Task) Classes() []string { return t.split.Train.Classes }

// Split partitions the training data, and returns one subset for each element of parts.
func (t *Task) Split(parts []data.Partition, root uint64) ([]data.Subset, error) {
	return data.Distribute(t.split.Train, parts, root)
}

// Pool returns the training data for peers that pool it. The seed shuffles it, so that all shards have the same
// distribution.
func (t *Task) Pool(root uint64) (data.Subset, error) {
	subsets, err := data.Distribute(t.split.Train, make([]data.Partition, 1), root)
	if err != nil {
		return data.Subset{}, err
	}
	return subsets[0], nil
}

// Trainer returns the trainer of one peer. Each peer draws its batches in a different order.
func (t *Task) Trainer(samples data.Subset, root uint64, peer string) (*train.SGD, error) {
	source := rand.NewPCG(seed.Derive(root, "batches", peer), 0)
	trainer, err := train.NewSGD(t.Model(), samples, t.Spec.sgdConfig(), source)
	if err != nil {
		return nil, fmt.Errorf("trainer of peer %s: %w", peer, err)
	}
	return trainer, nil
}

// Evaluate scores parameters on all held-out data.
func (t *Task) Evaluate(params []float32) (train.Score, error) { return t.EvaluateOn(params, 0) }

// EvaluateOn scores parameters on the first limit held-out samples, or on all of them if limit is 0. The loss is in
// scaled units; the RMSE of a regression is in the unit of the data file.
func (t *Task) EvaluateOn(params []float32, limit int) (train.Score, error) {
	score, err := train.Evaluate(t.Model(), params, t.split.Test, limit)
	score.RMSE *= t.split.Test.Target.Deviation
	return score, err
}
