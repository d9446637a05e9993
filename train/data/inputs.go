package data

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// EmptyRow is a row without any text, between the header of a table and its last row.
type EmptyRow = table.EmptyRow

// Inputs are the rows for which a model makes predictions.
type Inputs struct {
	Rows     [][]float64 // unscaled, with the index of a category; a missing or unknown value is NaN
	Lines    []int32     // the line of each row in the file
	Empty    []EmptyRow  // not among Rows
	Warnings []string

	Separator    byte // between the cells of the file
	DecimalComma bool // the file's cells or its separator show it
}

// ReadInputs reads the columns of a set from a table, with the reader of [CSV], and warns of values that are unlike
// those of the set. Missing numbers are errors unless gaps is set.
func ReadInputs(ctx context.Context, path string, s *Set, gaps bool, format Format) (*Inputs, error) {
	read, err := table.Read(ctx, path, table.Request{
		Format: format, Columns: s.Columns, Gaps: gaps, Text: slices.Sorted(maps.Keys(s.Categories)),
	})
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
	for k := range s.Columns {
		if s.isText(k) {
			in.translate(read, k, s.schema.translate(read.Categories[k], s.Categories[s.Columns[k]]))
		}
	}
	if warning := rangeWarning(read, s); warning != "" {
		in.Warnings = append(in.Warnings, warning)
	}
	return in, nil
}

// translate replaces the file's indices in a text column by those of the model, and warns of values that it lacks.
func (in *Inputs) translate(read *table.Table, column int, indices []float64) {
	names := read.Categories[column]
	if a, b := merged(names, indices); a != b {
		in.Warnings = append(in.Warnings, fmt.Sprintf("%s: column %s: the model reads %s and %s as one category; "+
			"if they differ in meaning, train it on both", read.Name, quote(read.Columns[column]), quote(a), quote(b)))
	}
	first, unknown := "", 0
	for i, row := range in.Rows {
		name := names[int(row[column])]
		if row[column] = indices[int(row[column])]; !math.IsNaN(row[column]) || name == "" {
			continue
		}
		if unknown++; unknown == 1 {
			first = fmt.Sprintf("%s:%d: column %s: %s", read.Name, in.Lines[i], quote(read.Columns[column]), quote(name))
		}
	}
	if unknown > 0 {
		in.Warnings = append(in.Warnings, fmt.Sprintf("%s is not one of the model's categories (such values are in %d of %d "+
			"rows); the prediction rests on the other columns, so check the spelling", first, unknown, len(in.Rows)))
	}
}

// ReadRows returns the rows of [ReadInputs] for some columns, in their order.
func ReadRows(ctx context.Context, path string, columns []string, gaps bool) ([][]float64, error) {
	in, err := ReadInputs(ctx, path, &Set{Columns: columns}, gaps, Format{})
	if err != nil {
		return nil, err
	}
	return in.Rows, nil
}
