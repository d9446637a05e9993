package data

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// Schema says how the rows of a table become the inputs and outputs of a model. All sites of a run have the same.
type Schema struct {
	Label   string   `json:"label"`
	Columns []string `json:"columns"`
	// Categories lists the values of each text column. Each value has an input, which is 1 in its rows and otherwise 0.
	// The category "" is a missing value.
	Categories map[string][]string `json:"categories,omitempty"`
	Classes    []string            `json:"classes,omitempty"` // nil for a regression
	Scales     Scales              `json:"scales"`
	Ranges     []Range             `json:"ranges,omitempty"`
	Rows       int                 `json:"rows,omitempty"` // training rows from which it was computed; 0: unknown
	// Fewest is the number of rows of the rarest class or of the sparsest column, if that was below Table.MinRows. Only
	// the schema of a lone site has such parts.
	Fewest int `json:"fewest,omitempty"`
}

// Inputs returns the number of inputs of a model.
func (s Schema) Inputs() int {
	inputs := len(s.Columns) - len(s.Categories)
	for _, names := range s.Categories {
		inputs += len(names)
	}
	return inputs
}

// Schema returns the schema of a site that is alone.
func (s *Sheet) Schema() (Schema, error) {
	t, width := s.config, len(s.read.Columns)
	if !t.Regression && len(s.read.Classes) < 2 {
		return Schema{}, table.OneClass(s.read.Name, t.Label, s.read.Classes)
	}
	schema := Schema{
		Label: t.Label, Columns: s.read.Columns, Classes: s.read.Classes, Categories: map[string][]string{},
		Scales: Scales{Inputs: repeatScaler(width, identity), Target: identity}, Ranges: make([]Range, width),
		Rows: len(s.train),
	}
	restsOn := func(rows int) {
		if rows > 0 && rows < t.MinRows && (schema.Fewest == 0 || rows < schema.Fewest) {
			schema.Fewest = rows
		}
	}
	moments, bounds := measure(s.read.Width, len(s.train), s.trainingRow), s.bounds()
	for k, name := range s.read.Columns {
		if s.isText(k) {
			schema.Categories[name] = s.frequent(k)
			continue
		}
		schema.Scales.Inputs[k] = moments[k].scaler()
		if s.given == nil {
			restsOn(moments[k].Count)
		} else if moments[k].Count < t.MinRows {
			moments[k] = Moments{}
		}
		schema.Ranges[k] = rangeOf(bounds[k], moments[k], s.givenScaler(k))
	}
	if t.Regression {
		schema.Scales.Target = moments[width].scaler()
	}
	if s.given != nil {
		schema.Scales = *s.given
	} else {
		restsOn(len(s.train))
	}
	if t.Classes == nil {
		for _, rows := range s.classRows() {
			restsOn(rows)
		}
	}
	if t.Scales != nil {
		schema.Categories = t.Categories
	} else if len(schema.Categories) == 0 {
		schema.Categories = nil
	}
	if schema.Inputs() == 0 {
		return Schema{}, fmt.Errorf("%s: %w", s.read.Name, errNoInput)
	}
	return schema, nil
}

var errNoInput = errors.New("no column has enough rows of numbers or of one category to learn from: " +
	"add rows, or lower train.task.min_rows")

// givenScaler returns the prescribed scaler of a column, or of the target if that is one past the last; or nil.
func (s *Sheet) givenScaler(column int) *Scaler {
	switch {
	case s.given == nil:
		return nil
	case column == len(s.given.Inputs):
		return &s.given.Target
	}
	return &s.given.Inputs[column]
}

// Validate checks a schema from a file or a peer.
func (s Schema) Validate() error {
	if len(s.Scales.Inputs) != len(s.Columns) || s.Ranges != nil && len(s.Ranges) != len(s.Columns) {
		return fmt.Errorf("%d columns have %d scales and %d ranges", len(s.Columns), len(s.Scales.Inputs), len(s.Ranges))
	}
	errs := []error{checkColumns(s.Label, s.Columns), checkClasses(s.Classes), s.Scales.Target.check()}
	text, total := 0, 0
	for k, name := range s.Columns {
		if names, ok := s.Categories[name]; ok {
			text, total = text+1, total+len(names)
			errs = append(errs, checkCategories(names, total))
		}
		errs = append(errs, s.Scales.Inputs[k].check())
	}
	if text != len(s.Categories) || s.Inputs() == 0 || len(s.Classes) == 1 || s.Rows < 0 || s.Fewest < 0 {
		errs = append(errs, errors.New("its columns, categories and classes do not describe a model"))
	}
	return first(errs)
}

func first(errs []error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// maxNameBytes bounds the name of a column or a class that a peer sends.
const maxNameBytes = 4096

// checkNames checks that names are distinct, and within limits.
func checkNames(what string, names []string, most, bytes int) error {
	if len(names) > most {
		return fmt.Errorf("%d %s: at most %d", len(names), what, most)
	}
	seen := make(map[string]bool, len(names))
	for _, name := range names {
		if len(name) > bytes || seen[name] {
			return fmt.Errorf("%s: %.40q is listed twice, or has more than %d bytes", what, name, bytes)
		}
		seen[name] = true
	}
	return nil
}

func checkColumns(label string, columns []string) error {
	return checkNames("columns", append([]string{label}, columns...), table.MaxColumns, maxNameBytes)
}

// checkClasses also refuses control characters, because predictions and scores print classes as they are.
func checkClasses(names []string) error {
	for _, name := range names {
		if strings.ContainsFunc(name, unicode.IsControl) {
			return fmt.Errorf("classes: %.40q has control characters", name)
		}
	}
	return checkNames("classes", names, maxSharedClasses, maxNameBytes)
}

// maxSharedClasses exceeds the limit of a file, which does not apply to classes that are listed.
const maxSharedClasses = 16 * table.MaxClasses

// checkCategories checks those of one column. total includes the columns before it.
func checkCategories(names []string, total int) error {
	if total > table.MaxCategories {
		return fmt.Errorf("more than %d categories: leave text columns out with train.task.ignore", table.MaxCategories)
	}
	const expansion = 3 // of a code page or of NFC
	return checkNames("categories", names, table.MaxCategories, expansion*table.MaxCategoryBytes)
}

func (sc Scaler) check() error {
	if !(math.Abs(sc.Mean) <= math.MaxFloat32 && sc.Deviation > 0 && sc.Deviation <= 2*math.MaxFloat32) {
		return fmt.Errorf("mean %g and deviation %g are out of range", sc.Mean, sc.Deviation)
	}
	return nil
}
