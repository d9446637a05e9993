package task

import (
	"cmp"
	"context"
	"slices"

	"github.com/starling-ml/starling/train/data"
)

// Site is a task on a table that has no schema yet, because that depends on the tables of other sites.
type Site struct {
	*data.Sheet
	spec Spec
}

// IsTable reports whether the data set of a spec is a table.
func (s Spec) IsTable() bool { return sources[s.Dataset].table }

// defaultMinRows is the default of Spec.MinRows.
const defaultMinRows = 10

// Threshold returns MinRows with its default.
func (s Spec) Threshold() int { return cmp.Or(s.MinRows, defaultMinRows) }

// OpenSite reads the table of a spec, unless the context ends first. The text columns of known, which may be nil, are
// read as text whatever they hold.
func OpenSite(ctx context.Context, s Spec, known *data.Schema) (*Site, error) {
	s = s.WithDefaults()
	if err := s.Validate(); err != nil {
		return nil, err
	}
	t := s.table()
	if known != nil {
		t.Categories = known.Categories
	}
	sheet, err := await(ctx, func() (*data.Sheet, error) { return data.ReadSheet(ctx, s.Path, t) })
	if err != nil {
		return nil, data.Unusable(err)
	}
	return &Site{Sheet: sheet, spec: s}, nil
}

// Task returns the task with the given schema. The error says what the table lacks or contradicts.
func (s *Site) Task(schema data.Schema) (*Task, error) {
	if err := s.Conflict(schema); err != nil {
		return nil, data.Unusable(err)
	}
	split, err := s.Split(schema)
	if err != nil {
		return nil, data.Unusable(err)
	}
	spec := s.spec
	spec.Label = schema.Label
	return newTask(spec, &split)
}

// Schema returns the schema of a table's model.
func (t *Task) Schema() data.Schema { return t.Train().Schema() }

// textColumns returns the names of the text columns, in the order of the inputs.
func (t *Task) textColumns() []string {
	set := t.Train()
	return slices.DeleteFunc(slices.Clone(set.Columns), func(name string) bool { return len(set.Categories[name]) == 0 })
}
