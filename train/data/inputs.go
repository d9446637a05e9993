package data

import (
	"context"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// EmptyRow is a row without any text, between the header of a table and its last row.
type EmptyRow = table.EmptyRow

// Inputs are the rows for which a model makes predictions.
type Inputs struct {
	Rows     [][]float64 // unscaled; a missing value is NaN
	Lines    []int32     // the line of each row in the file
	Empty    []EmptyRow  // not among Rows
	Warnings []string

	Separator    byte // between the cells of the file
	DecimalComma bool // the file's cells or its separator show it
}

// ReadInputs reads the columns of a set from a table, with the reader of [CSV], and warns of values that are unlike
// those of the set. Missing values are errors unless gaps is set.
func ReadInputs(ctx context.Context, path string, s *Set, gaps bool, format Format) (*Inputs, error) {
	read, err := table.Read(ctx, path, table.Request{Format: format, Columns: s.Columns, Gaps: gaps})
	if err != nil {
		return nil, err
	}
	in := &Inputs{
		Rows: make([][]float64, read.Len()), Lines: read.Lines, Empty: read.Empty, Warnings: read.Warnings,
		Separator: read.Separator, DecimalComma: read.DecimalComma,
	}
	for i := range in.Rows {
		in.Rows[i] = read.Row(i)
	}
	if warning := rangeWarning(read, s); warning != "" {
		in.Warnings = append(in.Warnings, warning)
	}
	return in, nil
}

// ReadRows returns the rows of [ReadInputs] for some columns, in their order.
func ReadRows(ctx context.Context, path string, columns []string, gaps bool) ([][]float64, error) {
	in, err := ReadInputs(ctx, path, &Set{Columns: columns}, gaps, Format{})
	if err != nil {
		return nil, err
	}
	return in.Rows, nil
}
