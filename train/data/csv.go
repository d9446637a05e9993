package data

import (
	"context"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// Format decides what a table file leaves ambiguous: its decimal mark, code page and quoting.
type Format = table.Format

// Table configures the reading of a CSV file, which has a header, a label column and numeric inputs.
type Table struct {
	Label      string   // name of the column to predict
	Regression bool     // the label holds numbers, not names of classes
	Classes    []string // the classes in order; nil: those of the file, sorted
	Columns    []string // the inputs in order; nil: all other columns of the file that have a name and a value
	// Raw disables scaling. Otherwise inputs and regression targets are scaled to mean 0 and deviation 1 over the
	// training rows, or over the rows of ScaleBy. Peers with different files need ScaleBy or Raw, and Classes.
	Raw      bool
	ScaleBy  string  // path of a table with the same columns; empty: none
	Scales   *Scales // if not nil, the scaling to use, in the order of Columns
	Gaps     bool    // replace a missing input by its column's mean and skip rows without a label; else fail
	Fraction float64 // of the rows that are held out
	Format   Format  // of the file and of ScaleBy
}

// CSV reads, splits and scales a table, compressed or not. Errors name file, line and column.
func CSV(ctx context.Context, path string, t Table) (Split, error) {
	read, err := table.Read(ctx, path, table.Request{
		Format: t.Format, Columns: t.Columns, Gaps: t.Gaps,
		Label: &table.Label{Name: t.Label, Regression: t.Regression, Classes: t.Classes},
	})
	if err != nil {
		return Split{}, err
	}
	width := len(read.Columns)
	s := &Set{
		Name: read.Name, Columns: read.Columns, Classes: read.Classes, Ranges: ranges(read),
		Dialect: read.Dialect, Warnings: read.Warnings,
		Scaling: repeatScaler(width, identity), Target: identity,
		x: make([]float32, read.Len()*width), y: make([]float32, read.Len()),
	}
	split, err := holdOut(s, t.Fraction)
	if err != nil {
		return Split{}, err
	}
	if !t.Raw || t.Scales != nil {
		if err := t.standardise(ctx, s, read, split.Train.rows); err != nil {
			return Split{}, err
		}
	}
	for i := range s.y {
		for k, scaler := range s.Scaling {
			s.x[i*width+k] = scaler.Apply(read.At(i, k))
		}
		s.y[i] = s.Target.Apply(read.At(i, width))
	}
	return split, nil
}

// standardise scales inputs, and the targets of a regression, over the training rows or those of ScaleBy.
func (t Table) standardise(ctx context.Context, s *Set, read *table.Table, rows []int32) error {
	if t.Scales != nil {
		if known := len(t.Scales.Inputs); known != len(s.Columns) {
			return fmt.Errorf("the scales of %d columns are known, and there are %d", known, len(s.Columns))
		}
		s.Scaling, s.Target = t.Scales.Inputs, t.Scales.Target
		return nil
	}
	columns := s.Columns
	if t.Regression {
		columns = append(slices.Clone(columns), t.Label)
	}
	count := len(rows)
	row := func(i int) []float64 { return read.Row(int(rows[i])) }
	if t.ScaleBy != "" {
		given, err := table.Read(ctx, t.ScaleBy, table.Request{Format: t.Format, Columns: columns, Gaps: t.Gaps})
		if err != nil {
			return fmt.Errorf("scale by another table: %w", err)
		}
		if given.Len() < 2 {
			return fmt.Errorf("scale by another table: %s has %d rows: give at least two, "+
				"such as the smallest and the largest values", t.ScaleBy, given.Len())
		}
		s.Warnings = append(s.Warnings, given.Warnings...)
		count, row = given.Len(), given.Row
	}
	scalers := fit(len(columns), count, row)
	s.Scaling = scalers[:len(s.Columns)]
	if t.Regression {
		s.Target = scalers[len(s.Columns)]
	}
	return ctx.Err()
}
