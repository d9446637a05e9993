package repurpose

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/vec"
)

// A Study trains a classifier for each seed, and splits it with and without reassignment.
type Study struct {
	Dataset  string    `json:"dataset" yaml:"dataset"`
	Path     string    `json:"-" yaml:"path"` // as train.task.path
	Model    string    `json:"model" yaml:"model"`
	Steps    int       `json:"steps" yaml:"steps" jsonschema:"minimum=1"`
	FineTune int       `json:"fine_tune" yaml:"fine_tune" jsonschema:"minimum=0"` // steps
	Seeds    []uint64  `json:"seeds" yaml:"seeds"`
	Workers  []int     `json:"workers" yaml:"workers"`
	Crossing []float64 `json:"crossing" yaml:"crossing"` // besides 1, which always runs
	Link     Link      `json:"link" yaml:"link"`
}

// DefaultStudy returns the study on MNIST or, if quick is set, a short one on the built-in digits.
func DefaultStudy(quick bool) Study {
	s := Study{
		Dataset: "mnist", Model: "mlp-256-256", Steps: 20000, FineTune: 4000, Seeds: []uint64{1, 2, 3},
		Workers: []int{2, 4}, Crossing: []float64{0.1, 0.01, 0.003, 0.001, 0},
		Link: Link{Latency: settings.Duration(2 * time.Millisecond), Up: 1e6 / 8},
	}
	if quick {
		return Study{
			Dataset: "digits", Model: "mlp-48", Steps: 2000, FineTune: 1000, Seeds: []uint64{1}, Workers: []int{2},
			Crossing: []float64{0.1, 0}, Link: s.Link,
		}
	}
	return s
}

// Check checks what it can without reading data.
func (s Study) Check() error {
	if len(s.Seeds) == 0 || len(s.Workers) == 0 {
		return errors.New("seeds and workers each need at least one value")
	}
	if slices.Min(s.Workers) < 2 || slices.Max(s.Workers) > MaxWorkers {
		return fmt.Errorf("workers %v: each must be from 2 to %d", s.Workers, MaxWorkers)
	}
	for _, a := range s.arms() {
		if err := a.options().check(); err != nil {
			return err
		}
	}
	return s.spec().WithDefaults().Validate()
}

func (s Study) spec() task.Spec { return task.Spec{Dataset: s.Dataset, Path: s.Path, Model: s.Model} }

// An Arm is one way to split the networks of a study.
type Arm struct {
	Workers  int     `json:"workers"`
	Crossing float64 `json:"crossing"`
	InOrder  bool    `json:"in_order"`
}

func (a Arm) options() Options {
	return Options{Capacities: slices.Repeat([]float64{1}, a.Workers), Crossing: a.Crossing, Local: 1, InOrder: a.InOrder}
}

// arms lists the splits by their workers, from the unpruned one to the sparsest.
func (s Study) arms() (arms []Arm) {
	for _, workers := range slices.Compact(slices.Sorted(slices.Values(s.Workers))) {
		arms = append(arms, Arm{workers, 1, true})
		for _, crossing := range slices.Backward(slices.Compact(slices.Sorted(slices.Values(s.Crossing)))) {
			if crossing != 1 {
				arms = append(arms, Arm{workers, crossing, false}, Arm{workers, crossing, true})
			}
		}
	}
	return arms
}

// A Result has the figures of one arm and seed.
type Result struct {
	Arm
	Traffic
	Seed     uint64  `json:"seed"`
	Original float64 `json:"accuracy_original"`
	Pruned   float64 `json:"accuracy_pruned"`
	Tuned    float64 `json:"accuracy_tuned"`
	Latency  float64 `json:"latency_s"` // median of single predictions
	Bytes    int     `json:"bytes"`     // that the peers have sent for each, without the headers of libp2p
}

// Run runs a study that has passed Check. It calls progress before each seed.
func (s Study) Run(ctx context.Context, progress func(seed uint64)) (*Report, error) {
	t, err := task.Load(ctx, s.spec())
	if err != nil {
		return nil, err
	}
	report := &Report{V: ReportVersion, Study: s}
	for _, root := range s.Seeds {
		progress(root)
		results, err := s.runSeed(ctx, t, root)
		if err != nil {
			return nil, fmt.Errorf("seed %d: %w", root, err)
		}
		report.Results = append(report.Results, results...)
	}
	return report, nil
}

// runSeed computes the splits on all cores, and then times one after the other.
func (s Study) runSeed(ctx context.Context, t *task.Task, root uint64) ([]Result, error) {
	n := FromDense(t.Tensors(), t.Initial(root))
	if err := n.check(); err != nil {
		return nil, err
	}
	if err := (Training{s.Steps, DefaultBatch, DefaultRate, root}).run(ctx, n.model(), n.Params, t.Train()); err != nil {
		return nil, err
	}
	original, err := n.Score(t.Test())
	if err != nil {
		return nil, err
	}
	arms := s.arms()
	results, splits := make([]Result, len(arms)), make([]*Split, len(arms))
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, a := range arms {
		results[i] = Result{Arm: a, Seed: root, Original: original}
		group.Go(func() (err error) {
			splits[i], err = s.split(ctx, t, n, &results[i])
			return err
		})
	}
	err = group.Wait()
	for i := 0; i < len(arms) && err == nil; i++ {
		err = s.time(ctx, t, splits[i], &results[i])
	}
	return results, err
}

// split returns the fine-tuned split of an arm, and records its accuracy and traffic.
func (s Study) split(ctx context.Context, t *task.Task, n Network, r *Result) (*Split, error) {
	split, err := NewSplit(ctx, n, EncodingOf(t), r.options())
	if err != nil {
		return nil, err
	}
	if r.Pruned, err = split.Score(t.Test()); err != nil {
		return nil, err
	}
	training := Training{s.FineTune, DefaultBatch, DefaultRate, seed.Derive(r.Seed, "fine-tune")}
	if err := split.FineTune(ctx, t.Train(), training); err != nil {
		return nil, err
	}
	r.Traffic = split.Traffic()
	r.Tuned, err = split.Score(t.Test())
	return split, err
}

const (
	timedRows = 15
	// rounding bounds the distance between the peers' outputs and the network's, relative to the largest.
	rounding = 1e-4
)

// time records the latency and the bytes of real peers, and checks their outputs.
func (s Study) time(ctx context.Context, t *task.Task, split *Split, r *Result) error {
	c, err := startCluster(ctx, split.Parts())
	if err != nil {
		return err
	}
	defer c.Close()
	c.shape(s.Link)
	var seconds []float64
	for i := range timedRows {
		row := make([]float32, split.Widths[0])
		t.Test().Read(i%t.Test().Len(), row)
		began := time.Now()
		got, err := c.predict(row)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		seconds = append(seconds, time.Since(began).Seconds())
		if want := split.model().Outputs(split.Params, row, 1); vec.Distance(got, want) > rounding*float64(vec.Peak(want)) {
			return fmt.Errorf("the peers have computed %v, and one process %v: please report this", got, want)
		}
	}
	slices.Sort(seconds)
	r.Latency = seconds[timedRows/2]
	r.Bytes = c.sent() / timedRows
	return nil
}
