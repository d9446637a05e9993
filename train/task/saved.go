package task

import (
	"fmt"

	"github.com/starling-ml/starling/train/data"
)

// Saved is the description of a task that is stored with a model: its architecture, and the meaning of its inputs and
// outputs. It is needed because the training data may have changed, or be on another machine.
type Saved struct {
	Dataset string `json:"dataset"`
	Model   string `json:"model"`
	Kind    string `json:"kind"`
	// The remaining fields apply only to tables.
	Label   string       `json:"label,omitempty"`
	Columns []string     `json:"columns,omitempty"`
	Classes []string     `json:"classes,omitempty"`
	Scales  *data.Scales `json:"scales,omitempty"`
	Missing string       `json:"missing,omitempty"`
	Ranges  []data.Range `json:"ranges,omitempty"` // absent in the files of older versions
}

// Saved describes the model of the task.
func (t *Task) Saved() Saved {
	s := Saved{Dataset: t.Spec.Dataset, Model: t.Spec.Model, Kind: t.Spec.Kind}
	if sources[s.Dataset].table {
		set := t.split.Train
		s.Missing, s.Ranges = t.Spec.Missing, set.Ranges
		s.Label, s.Columns, s.Classes = t.Spec.Label, set.Columns, set.Classes
		s.Scales = &data.Scales{Inputs: set.Scaling, Target: set.Target}
	}
	return s
}

// Of returns spec with the saved model's architecture, columns and scaling, which its data may no longer imply.
func (s Saved) Of(spec Spec) Spec {
	spec.Dataset, spec.Model, spec.Kind = s.Dataset, s.Model, s.Kind
	if s.Scales != nil {
		spec.Label, spec.Columns, spec.Classes, spec.Scales = s.Label, s.Columns, s.Classes, s.Scales
		spec.Missing = s.Missing
	}
	return spec
}

// Predictor returns a task without samples, which can only make predictions for the rows of a table.
func (s Saved) Predictor() (*Task, error) {
	spec := s.Of(Spec{Path: "-"}).WithDefaults()
	if err := spec.Validate(); err != nil {
		return nil, fmt.Errorf("the task description in the model file is invalid: %w", err)
	}
	if s.Scales == nil || len(s.Scales.Inputs) != len(s.Columns) || (spec.Kind == Classification) != (len(s.Classes) > 1) {
		return nil, fmt.Errorf("the model file lists %d columns and %d classes, which contradicts its task",
			len(s.Columns), len(s.Classes))
	}
	set := &data.Set{
		Name: s.Dataset, Columns: s.Columns, Classes: s.Classes, Scaling: s.Scales.Inputs, Target: s.Scales.Target,
		Ranges: s.Ranges,
	}
	if set.Ranges == nil {
		set.Ranges = set.Scaling.Ranges()
	}
	return newTask(spec, &data.Split{Train: data.All(set), Test: data.All(set)})
}
