package results

import (
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/starling-ml/starling/internal/spreadsheet"
)

// Summary holds the results of a job. It is the content of summary.json and the output of --json.
type Summary struct {
	V            int       `json:"v"`
	Runs         []Result  `json:"runs"`
	Expectations []Verdict `json:"expectations"`
	// Partial means that the job ended early and expectations were not checked.
	Partial bool `json:"partial,omitempty"`
}

// OK reports whether every expectation held.
func (s *Summary) OK() bool {
	return !slices.ContainsFunc(s.Expectations, func(v Verdict) bool { return !v.OK })
}

// WriteJSON writes the summary as one indented object.
func (s *Summary) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(s)
}

// WriteCSV writes a header and one row per run. Columns have the JSON names, plus one per class, swept key and
// figure of a script.
func (s *Summary) WriteCSV(w io.Writer) error {
	classes, keys := s.columns()
	header := []string{"recipe", "seed", "runtime", "peers"}
	header = append(header, keys...)
	tuned := s.tuned()
	for _, key := range tuned {
		header = append(header, "tuned_"+key)
	}
	header = append(header, FirstMetrics()...)
	for _, class := range classes {
		header = append(header, "recall_"+class)
	}
	header = slices.Concat(header, []string{"model_hash", "overloaded"}, LaterMetrics())
	figures := FigureNames(s.Runs)
	for _, name := range figures {
		header = append(header, FigurePrefix+name)
	}
	header = append(header, sharedRatio)
	text := []byte(spreadsheet.Line(header...))
	for i := range s.Runs {
		row := append(s.Runs[i].row(classes, keys, tuned), s.Runs[i].figureFields(figures)...)
		row = append(row, s.Runs[i].sharedField())
		text = append(text, spreadsheet.Line(row...)...)
	}
	_, err := w.Write(text)
	return err
}

// columns returns the classes and the swept keys of all runs, sorted.
func (s *Summary) columns() (classes, keys []string) {
	class, key := map[string]bool{}, map[string]bool{}
	for i := range s.Runs {
		for name := range s.Runs[i].Recall {
			class[name] = true
		}
		for name := range s.Runs[i].Sweep {
			key[name] = true
		}
	}
	return slices.Sorted(maps.Keys(class)), slices.Sorted(maps.Keys(key))
}

// tuned returns the tuned keys of all runs, sorted.
func (s *Summary) tuned() []string {
	key := map[string]bool{}
	for i := range s.Runs {
		for name := range s.Runs[i].Tuned {
			key[name] = true
		}
	}
	return slices.Sorted(maps.Keys(key))
}

// row returns the CSV fields of a run. A target that was not reached is an empty field.
func (r *Result) row(classes, keys, tuned []string) []string {
	row := []string{r.Recipe, strconv.FormatUint(r.Seed, 10), r.Runtime, strconv.Itoa(r.Peers)}
	for _, key := range keys {
		row = append(row, r.Sweep[key])
	}
	for _, key := range tuned {
		row = append(row, r.Tuned[key])
	}
	for _, name := range FirstMetrics() {
		value, ok := r.Metric(name)
		if !ok || (name == "time_to_target_s" && r.TimeToTarget == nil) {
			row = append(row, "")
			continue
		}
		row = append(row, strconv.FormatFloat(value, 'g', -1, 64))
	}
	for _, class := range classes {
		row = append(row, strconv.FormatFloat(r.Recall[class], 'g', -1, 64))
	}
	return slices.Concat(row, []string{r.ModelHash, strconv.FormatBool(r.Overloaded)}, LaterFields(r))
}

// LaterFields returns the CSV fields of a run for LaterMetrics. A value that is missing or not finite is empty.
func LaterFields(r *Result) []string {
	fields := make([]string, len(LaterMetrics()))
	for i, name := range LaterMetrics() {
		if value, ok := r.Metric(name); ok && finite(value) != nil {
			fields[i] = strconv.FormatFloat(value, 'g', -1, 64)
		}
	}
	return fields
}
