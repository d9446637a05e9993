package data

import (
	"cmp"
	"errors"
	"math"
)

// Summary is all that a site tells the others about its table, so that [Merge] can compute their schema. Nothing in it
// rests on fewer than Table.MinRows rows.
type Summary struct {
	Label   string          `json:"label"`
	Rows    int             `json:"rows,omitempty"` // for training
	Columns []ColumnSummary `json:"columns"`
	Classes []string        `json:"classes,omitempty"`
	Target  *ColumnSummary  `json:"target,omitempty"` // nil unless it is a regression
	// These say that the site's configuration lists the columns or the classes.
	ListsColumns bool `json:"lists_columns,omitempty"`
	ListsClasses bool `json:"lists_classes,omitempty"`
}

// ColumnSummary describes one column of a site. It has only its name if the column has too few values.
type ColumnSummary struct {
	Name       string   `json:"name"`
	Text       bool     `json:"text,omitempty"`
	Numbers    bool     `json:"numbers,omitempty"`
	Categories []string `json:"categories,omitempty"`
	Moments    Moments  `json:"moments,omitzero"`
	Range      *Range   `json:"range,omitempty"`
	Scaler     *Scaler  `json:"scaler,omitempty"` // that the configuration prescribes; Moments is then zero
}

// Summary returns what the site may reveal.
func (s *Sheet) Summary() Summary {
	t := s.config
	summary := Summary{Label: t.Label, ListsColumns: t.Columns != nil, ListsClasses: t.Classes != nil && !t.Regression}
	if len(s.train) >= t.MinRows {
		summary.Rows = len(s.train)
	}
	moments, bounds := s.moments(), s.bounds()
	numbers := func(k int, name string) ColumnSummary {
		c := ColumnSummary{Name: name, Numbers: moments[k].Count > 0, Scaler: s.givenScaler(k)}
		if c.Scaler == nil && moments[k].Count >= t.MinRows {
			c.Moments = moments[k]
		}
		return c
	}
	for k, name := range s.read.Columns {
		c := numbers(k, name)
		if c.Range = bounds[k]; s.isText(k) {
			c = ColumnSummary{Name: name, Text: true, Categories: s.frequent(k)}
		}
		summary.Columns = append(summary.Columns, c)
	}
	if t.Regression {
		summary.Target = new(numbers(len(s.read.Columns), t.Label))
	}
	for i, rows := range s.classRows() {
		if summary.ListsClasses || rows >= t.MinRows {
			summary.Classes = append(summary.Classes, s.read.Classes[i])
		}
	}
	return summary
}

// Validate checks a summary from a peer.
func (s Summary) Validate() error {
	errs := []error{checkColumns(s.Label, s.names()), checkClasses(s.Classes)}
	if s.Rows < 0 || s.Rows > maxSiteRows {
		errs = append(errs, errors.New("its number of rows is out of range"))
	}
	total := 0
	for _, c := range s.Columns {
		total += len(c.Categories)
		errs = append(errs, checkCategories(c.Categories, total), c.check())
	}
	if s.Target != nil {
		errs = append(errs, s.Target.check())
	}
	return cmp.Or(errs...)
}

// maxSiteRows is far above the limit of a table.
const maxSiteRows = 1 << 30

func (c ColumnSummary) check() error {
	const largest = math.MaxFloat32
	m := c.Moments
	if m.Count < 0 || m.Count > maxSiteRows || !(math.Abs(m.Mean) <= largest && m.Squares >= 0 &&
		m.Squares <= float64(m.Count)*largest*largest) || c.Range != nil && !(c.Range[0] <= c.Range[1]) {
		return errors.New("the statistics of a column are out of range")
	}
	if c.Scaler != nil {
		return c.Scaler.check()
	}
	return nil
}

func (s Summary) names() []string {
	names := make([]string, len(s.Columns))
	for k, c := range s.Columns {
		names[k] = c.Name
	}
	return names
}
