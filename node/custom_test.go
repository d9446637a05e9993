package node

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
)

// stepCounter sets the first parameter to the number of steps it has taken.
type stepCounter struct{ steps byte }

func (s *stepCounter) Step(params []float32) (float32, error) {
	s.steps++
	params[0] = float32(s.steps)
	return 1, nil
}

func (s *stepCounter) State() ([]byte, error) { return []byte{s.steps}, nil }

func (s *stepCounter) Restore(state []byte) error {
	s.steps = state[0]
	return nil
}

func customModel() *Model {
	return &Model{
		Tensors: []train.Tensor{{Name: "w", Shape: []int{2}}}, Initial: []float32{0, 5}, Trainer: &stepCounter{},
	}
}

func TestCustomModelResumes(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	for _, steps := range []int{10, 25} {
		c.Train.Stop.Steps = steps
		n, err := Open(c, Options{Minimal: true, Model: customModel()})
		if err != nil {
			t.Fatal(err)
		}
		if got := n.Estimate().Steps; steps == 25 && got != 10 {
			t.Errorf("resumed at step %d, want 10", got)
		}
		want := []float32{float32(steps), 5}
		if result, err := n.Run(t.Context()); err != nil || !slices.Equal(result.Params, want) {
			t.Fatalf("got %+v, %v, want %v", result, err, want)
		}
		tensors, _, err := checkpoint.ReadModel(string(c.Checkpoint.Dir))
		if err != nil || tensors[0].Name != "w" || !slices.Equal(tensors[0].Values, want) {
			t.Errorf("the checkpoint holds %v, %v", tensors, err)
		}
	}
}

func TestInvalidCustomModel(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Config, *Model){
		"no tensor":           func(_ *Config, m *Model) { *m = Model{} },
		`"w"`:                 func(_ *Config, m *Model) { m.Tensors[0].Shape = []int{-1, -2} },
		"Model.Initial has 0": func(_ *Config, m *Model) { m.Initial = nil },
		"not finite":          func(_ *Config, m *Model) { m.Initial[0] = float32(math.NaN()) },
		"Model.Trainer":       func(_ *Config, m *Model) { m.Trainer = nil },
		"worker.kind":         func(c *Config, _ *Model) { c.Worker.Kind = config.KindAttach },
		"train.stop.target":   func(c *Config, _ *Model) { c.Train.Stop.Target = &settings.Target{} },
		"train.Sharer":        func(c *Config, _ *Model) { c.Train.Share = consensus.BySpeed },
	} {
		c, m := soloConfig(t), customModel()
		change(c, m)
		if _, err := Open(c, Options{Model: m}); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an ErrConfig with %q", err, want)
		}
	}
}
