package data

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// matchColumns returns the place of each wanted name among the columns, or -1. Of several spellings it takes the first.
func matchColumns(wanted, columns []string) []int {
	places := slices.Repeat([]int{-1}, len(wanted))
	for i, found := range table.Match(wanted, columns) {
		if len(found) > 0 {
			places[i] = found[0]
		}
	}
	return places
}

// positions maps classes or categories to their indices, for find.
func positions(names []string) map[string]int {
	at := make(map[string]int, len(names))
	for i, name := range names {
		at[table.Canonical(name)] = i
	}
	for i, name := range names {
		at[name] = i
	}
	return at
}

func find(positions map[string]int, name string) (int, bool) {
	if i, ok := positions[name]; ok {
		return i, true
	}
	i, ok := positions[table.Canonical(name)]
	return i, ok
}

// translate returns the index of each name among the known ones, or NaN.
func translate(names, known []string) []float64 {
	to, at := make([]float64, len(names)), positions(known)
	for i, name := range names {
		k, ok := find(at, name)
		if to[i] = float64(k); !ok {
			to[i] = math.NaN()
		}
	}
	return to
}

// startAnew is the advice for a site that has more than the model can use.
const startAnew = "start all sites together with --fresh and --min-peers"

// Split encodes the rows by a valid schema. It fails if the table contradicts the schema, and warns of what it leaves
// out: other columns, other categories, and the rows of other classes that are too rare to be revealed.
func (s *Sheet) Split(schema Schema) (Split, error) {
	places := matchColumns(schema.Columns, s.read.Columns)
	if err := s.checkColumns(schema, places); err != nil {
		return Split{}, err
	}
	set, width := NewSet(s.read.Name, schema), len(places)
	set.Dialect, set.Warnings = s.read.Dialect, slices.Clone(s.warnings)
	set.x, set.y = make([]float32, s.read.Len()*width), make([]float32, s.read.Len())
	if err := s.encodeLabels(set); err != nil {
		return Split{}, err
	}
	s.warnOfColumns(set, places)
	s.warnOfUnits(set, places)
	indices := make([][]float64, width)
	for k, name := range schema.Columns {
		if known, text := schema.Categories[name]; text {
			counts := s.categoryRows(places[k])
			indices[k] = s.translateOwn(schema, s.read.Categories[places[k]], counts, known)
			s.warnOfCategories(set, k, places[k], counts, indices[k])
		}
	}
	for i := range set.y {
		row, x := s.read.Row(i), set.x[i*width:(i+1)*width]
		for k, at := range places {
			switch {
			case indices[k] == nil:
				x[k] = set.Scaling[k].Apply(row[at])
			case len(indices[k]) == 0:
				x[k] = float32(math.NaN())
			default:
				x[k] = float32(indices[k][int(row[at])])
			}
		}
	}
	labelled := func(rows []int32) Subset {
		return Subset{set, slices.DeleteFunc(slices.Clone(rows), func(i int32) bool { return math.IsNaN(float64(set.y[i])) })}
	}
	split := Split{Train: labelled(s.train), Test: labelled(s.test)}
	if split.Train.Len() == 0 || split.Test.Len() == 0 {
		return Split{}, fmt.Errorf("%s: too few rows have one of the model's classes, %s: check their spelling",
			s.read.Name, table.QuoteSome(schema.Classes))
	}
	return split, nil
}

// checkColumns checks that the table has each column of the schema, with the same kind of values.
func (s *Sheet) checkColumns(schema Schema, places []int) error {
	t, file := s.config, s.read.Name
	if table.Fold(schema.Label) != table.Fold(t.Label) || t.Regression != (schema.Classes == nil) {
		return fmt.Errorf("%s: the model predicts %s: set train.task.label and model accordingly", file,
			describeOutput(schema.Label, schema.Classes == nil))
	}
	for k, name := range schema.Columns {
		known, text := schema.Categories[name]
		switch at := places[k]; {
		case at < 0:
			return fmt.Errorf("%s: the model learns from column %s, and this table has %s: add that column, "+
				"with empty cells under train.task.missing: mean if need be, and do not ignore it",
				file, quote(name), table.QuoteSome(s.read.Columns))
		case !text && s.isText(at):
			return fmt.Errorf("%s: column %s holds text, and the model takes numbers there: correct it, or remove it from "+
				"train.task.categorical", file, quote(name))
		case text && !s.isText(at) && s.hasNumbers(at):
			return fmt.Errorf("%s: column %s holds numbers, and the model takes the categories %s there: correct it, or "+
				"list it in train.task.categorical", file, quote(name), table.QuoteSome(known))
		}
	}
	return nil
}

func (s *Sheet) hasNumbers(column int) bool {
	return slices.ContainsFunc(s.train, func(row int32) bool {
		return !math.IsNaN(s.read.At(int(row), column))
	})
}

// encodeLabels fills in the targets. A row whose class the model lacks gets NaN.
func (s *Sheet) encodeLabels(set *Set) error {
	at := len(s.read.Columns)
	counts := s.classRows()
	indices := s.translateOwn(set.schema, s.read.Classes, counts, set.Classes)
	var rare []string
	left := 0
	for i, rows := range counts {
		switch class := s.read.Classes[i]; {
		case !math.IsNaN(indices[i]):
		case rows >= s.config.MinRows:
			return fmt.Errorf("%s: %d rows have the class %s, and the model has only %s: correct or remove these rows; or, "+
				"to add the class, %s", s.read.Name, rows, quote(class), table.QuoteSome(set.Classes), startAnew)
		default:
			rare, left = append(rare, class), left+rows
		}
	}
	if rare != nil {
		set.warn("%d rows are left out, because the model lacks their class: %s; to add a class that has fewer than %d "+
			"rows at every site, list all classes in train.task.classes and %s", left, table.QuoteSome(rare),
			s.config.MinRows, startAnew)
	}
	for i := range set.y {
		if v := s.read.At(i, at); s.config.Regression {
			set.y[i] = set.Target.Apply(v)
		} else {
			set.y[i] = float32(indices[int(v)])
		}
	}
	return nil
}

// Conflict returns an error if the schema differs from what the configuration lists or prescribes. The schema may
// lack listed columns, of which Split warns.
func (s *Sheet) Conflict(schema Schema) error {
	t := s.config
	differs := func(key string, own, theirs []string) error {
		if own == nil || slices.Equal(own, theirs) {
			return nil
		}
		return fmt.Errorf("train.task.%s is %s, and the model has %s: list the same, or remove the key", key,
			table.QuoteSome(own), table.QuoteSome(theirs))
	}
	var errs []error
	if places := matchColumns(schema.Columns, t.Columns); slices.Contains(places, -1) || !slices.IsSorted(places) {
		errs = append(errs, differs("columns", t.Columns, schema.Columns))
	}
	if !t.Regression {
		errs = append(errs, differs("classes", t.Classes, schema.Classes))
	}
	if own := s.rescale(schema).Scales; own.Target != schema.Scales.Target ||
		!slices.Equal(own.Inputs, schema.Scales.Inputs) {
		errs = append(errs, errors.New("train.task.scale or scale_by gives another scaling than the model has: "+
			"remove these keys"))
	}
	return cmp.Or(errs...)
}

// rescale returns the schema with the scaling that the configuration prescribes, if there is one.
func (s *Sheet) rescale(schema Schema) Schema {
	if s.given == nil {
		return schema
	}
	schema.Scales = Scales{Inputs: slices.Clone(schema.Scales.Inputs), Target: s.given.Target}
	for k, at := range matchColumns(schema.Columns, s.read.Columns) {
		if _, text := schema.Categories[schema.Columns[k]]; at >= 0 && !text {
			schema.Scales.Inputs[k] = s.given.Inputs[at]
		}
	}
	return schema
}
