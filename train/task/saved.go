package task

import (
	"fmt"

	"github.com/starling-ml/starling/train/data"
)

// Saved says in the file of a model what it is, and what its inputs and outputs stand for. The data that it was learned
// from may have changed since, or be on another machine.
type Saved struct {
	Dataset string `json:"dataset"`
	Model   string `json:"model"`
	Kind    string `json:"kind"`
	// Of a table alone.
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

// Of returns the task of a saved model on the data of another spec, which may be scaled otherwise by now.
func (s Saved) Of(spec Spec) Spec {
	spec.Dataset, spec.Model, spec.Kind = s.Dataset, s.Model, s.Kind
	if s.Scales != nil {
		spec.Label, spec.Columns, spec.Classes, spec.Scales = s.Label, s.Columns, s.Classes, s.Scales
		spec.Missing = s.Missing
	}
	return spec
}

// Asked returns a task that has no samples, and answers questions about rows of a table.
func (s Saved) Asked() (*Task, error) {
	spec := s.Of(Spec{Path: "-"}).WithDefaults()
	if err := spec.Validate(); err != nil {
		return nil, fmt.Errorf("the file says what its model is: %w", err)
	}
	if s.Scales == nil || len(s.Scales.Inputs) != len(s.Columns) || (spec.Kind == Classification) != (len(s.Classes) > 1) {
		return nil, fmt.Errorf("the file says that its model has %d columns and %d classes, which does not fit the rest",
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
