// Package data reads data sets, splits them into training and held-out data, and partitions the training data among
// peers. Its results are immutable, so the peers of one process share them.
package data

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/starling-ml/starling/train/data/internal/table"
)

// Set is a table of samples, each with inputs and a class or target. It is immutable, and safe for concurrent use.
type Set struct {
	Name    string
	Columns []string // names of the inputs, in order
	Classes []string // names of the classes, in order of their index; nil for a regression
	Scaling Scaling  // how inputs were scaled
	Target  Scaler   // how regression targets were scaled
	Ranges  []Range  // of the inputs before scaling; nil: unknown

	Categories map[string][]string // of the text columns; see Schema

	Dialect  string   // describes how a table's file differs from plain CSV
	Warnings []string // about a table's file

	x      []float32 // row-major and scaled, with the index of a category or NaN; nil if pixels holds the inputs
	widths []int     // by column: the inputs of a text column, or -1; nil without text
	inputs int       // with text
	schema Schema
	pixels []byte       // row-major; takes a quarter of the memory of x
	level  [256]float32 // scaled values of pixels
	y      []float32    // class indices or scaled targets
}

// NewSet returns a set without samples, which encodes rows by a valid schema.
func NewSet(name string, schema Schema) *Set {
	s := &Set{
		Name: name, Columns: schema.Columns, Classes: schema.Classes, Categories: schema.Categories,
		Scaling: schema.Scales.Inputs, Target: schema.Scales.Target, Ranges: schema.Ranges, inputs: schema.Inputs(),
		schema: schema,
	}
	if len(s.Categories) > 0 {
		s.widths = slices.Repeat([]int{-1}, len(s.Columns))
	}
	for k, column := range s.Columns {
		if names, text := s.Categories[column]; text {
			s.widths[k] = len(names)
		}
	}
	return s
}

// Schema returns the schema of a set from NewSet or from a table.
func (s *Set) Schema() Schema { return s.schema }

// Len returns the number of samples.
func (s *Set) Len() int { return len(s.y) }

// Features returns the number of inputs of a sample.
func (s *Set) Features() int {
	if s.widths != nil {
		return s.inputs
	}
	return len(s.Columns)
}

func (s *Set) isText(column int) bool { return s.widths != nil && s.widths[column] >= 0 }

// Encode returns the inputs for a row of [Inputs].
func (s *Set) Encode(row []float64) []float32 {
	values := s.Scaling.Apply(row)
	if s.widths == nil {
		return values
	}
	for k, v := range row {
		if s.isText(k) {
			values[k] = float32(v)
		}
	}
	x := make([]float32, s.inputs)
	s.expand(x, values)
	return x
}

// expand writes the inputs for one value of each column. All inputs of a text column are 0 for an unknown category.
func (s *Set) expand(x, values []float32) {
	clear(x[:s.inputs])
	for k, v := range values {
		width := s.widths[k]
		if width < 0 {
			x[0], width = v, 1
		} else if v >= 0 && v < float32(width) {
			x[int(v)] = 1
		}
		x = x[width:]
	}
}

// Read copies the scaled inputs of sample i to x and returns its class index or scaled target.
func (s *Set) Read(i int, x []float32) float32 {
	width := len(s.Columns)
	switch {
	case s.widths != nil:
		s.expand(x, s.x[i*width:(i+1)*width])
	case s.pixels == nil:
		copy(x, s.x[i*width:(i+1)*width])
	default:
		scalePixels(x, s.pixels[i*width:(i+1)*width], &s.level)
	}
	return s.y[i]
}

// scalePixels writes the level of each pixel to x. It is unrolled because it would take a fifth of a run on MNIST.
func scalePixels(x []float32, pixels []byte, level *[256]float32) {
	for ; len(pixels) >= 8 && len(x) >= 8; x, pixels = x[8:], pixels[8:] {
		x[0], x[1], x[2], x[3] = level[pixels[0]], level[pixels[1]], level[pixels[2]], level[pixels[3]]
		x[4], x[5], x[6], x[7] = level[pixels[4]], level[pixels[5]], level[pixels[6]], level[pixels[7]]
	}
	for k, p := range pixels {
		x[k] = level[p]
	}
}

// Class returns the index of a class by its name.
func (s *Set) Class(name string) (int, error) {
	for i, known := range s.Classes {
		if known == name {
			return i, nil
		}
	}
	if s.Classes == nil {
		return 0, fmt.Errorf("data set %s has no classes: it is a regression", s.Name)
	}
	return 0, fmt.Errorf("data set %s has no class %q: it has %s", s.Name, name, table.QuoteSome(s.Classes))
}

// maxScaledPixels is the size up to which images are stored scaled, which makes Read a copy. Larger sets would not
// fit the cache.
const maxScaledPixels = 1 << 18

// newImages returns a set of images whose grey levels go from 0 to white.
func newImages(name string, classes []string, pixels, labels []byte, white float64) *Set {
	width := len(pixels) / len(labels)
	s := &Set{Name: name, Classes: classes, pixels: pixels, y: make([]float32, len(labels)), Target: identity}
	for i, label := range labels {
		s.y[i] = float32(label)
	}
	for i := range width {
		s.Columns = append(s.Columns, "x"+strconv.Itoa(i))
	}
	grey := Scaler{Deviation: white}
	s.Scaling, s.Ranges = repeatScaler(width, grey), slices.Repeat([]Range{{0, white}}, width)
	for p := range s.level {
		s.level[p] = grey.Apply(float64(p))
	}
	if len(pixels) <= maxScaledPixels {
		s.x, s.pixels = make([]float32, len(pixels)), nil
		for i, p := range pixels {
			s.x[i] = s.level[p]
		}
	}
	return s
}

// Subset is a selection of the samples of a set.
type Subset struct {
	*Set
	rows []int32
}

// All returns the subset that holds all samples of a set.
func All(s *Set) Subset { return Subset{s, allRows(s.Len())} }

func allRows(n int) []int32 {
	rows := make([]int32, n)
	for i := range rows {
		rows[i] = int32(i)
	}
	return rows
}

// Len returns the number of samples in the subset.
func (s Subset) Len() int { return len(s.rows) }

// Read is Set.Read for the i-th sample of the subset.
func (s Subset) Read(i int, x []float32) float32 { return s.Set.Read(int(s.rows[i]), x) }

// Label returns the class index or scaled target of the i-th sample of the subset.
func (s Subset) Label(i int) float32 { return s.y[s.rows[i]] }

// Count returns the number of samples by class.
func (s Subset) Count() []int {
	count := make([]int, len(s.Classes))
	if len(count) > 0 {
		for i := range s.rows {
			count[int(s.Label(i))]++
		}
	}
	return count
}

// Relabelled returns the same samples with other class indices or targets.
func (s Subset) Relabelled(label func(y float32) float32) Subset {
	set := *s.Set
	set.y = make([]float32, len(s.y))
	for i, y := range s.y {
		set.y[i] = label(y)
	}
	return Subset{&set, s.rows}
}
