package results

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
)

// padding is the space before each column. With short labels, a table is no wider than 80 columns.
const padding = 2

// Style holds the options of WriteTable.
type Style struct {
	Width  int                 // of the terminal in columns; 0: 80
	Repeat func(Result) string // the command that repeats a run
}

// WriteTable prints medians over seeds: a matrix if there are several cases and several recipes, otherwise one line
// per combination. It then lists the failed expectations with commands that repeat them.
func (s *Summary) WriteTable(w io.Writer, style Style) error {
	write := s.writeLines
	if m := newMatrix(s.Runs); m.twoDimensional() {
		write = func(w io.Writer) error { return s.writeMatrix(w, m, style.Width) }
	}
	if err := write(w); err != nil {
		return err
	}
	if err := s.writeAdvice(w); err != nil {
		return err
	}
	return s.writeVerdicts(w, style.Repeat)
}

// writeLines prints one line for each recipe and set of swept values.
func (s *Summary) writeLines(w io.Writer) error {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, padding, ' ', tabwriter.AlignRight)
	width := s.labelWidth()
	quality := []string{"accuracy", "worst peer", "worst class"}
	if s.ranScripts() {
		quality = s.shownFigures()
	} else if !s.isClassification() {
		quality = []string{"loss", "rmse"}
	}
	header := slices.Concat([]string{strings.Repeat(" ", width)}, quality, []string{"steps/s", "waiting", "influence"})
	if s.asksToShare() {
		header = append(header, "shared")
	}
	header = append(header, "to target", "")
	fmt.Fprintln(table, strings.Join(header, "\t"))
	for _, group := range groups(s.Runs) {
		fmt.Fprintln(table, s.line(group, width))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for line := range strings.Lines(text.String()) {
		if _, err := io.WriteString(w, line[padding:]); err != nil { // drop the first column's padding
			return err
		}
	}
	return nil
}

// isClassification reports whether the task has classes.
func (s *Summary) isClassification() bool {
	classes, _ := s.columns()
	return len(classes) > 0
}

// labelWidth returns the length of the longest label.
func (s *Summary) labelWidth() int {
	width := 0
	for i := range s.Runs {
		width = max(width, len(s.Runs[i].label()))
	}
	return width
}

// line formats the row for runs that differ only in the seed.
func (s *Summary) line(group []int, width int) string {
	first := &s.Runs[group[0]]
	of := func(metric string) float64 { return Median(s.Runs, group, metric) }
	cells := []string{fmt.Sprintf("%-*s", width, first.label())}
	switch {
	case s.ranScripts():
		cells = append(cells, s.figureCells(group)...)
	case s.isClassification():
		class, recall := s.worstRecall(group)
		cells = append(cells, fmt.Sprintf("%.3f", of("accuracy")), fmt.Sprintf("%.3f", of("accuracy_min")),
			fmt.Sprintf("%.3f (%s)", recall, class))
	default:
		cells = append(cells, fmt.Sprintf("%.4g", of("loss")), fmt.Sprintf("%.4g", of("rmse")))
	}
	cells = append(cells,
		fmt.Sprintf("%.0f", of("steps_per_s")),
		fmt.Sprintf("%.0f %%", 100*of("waiting_ratio")),
		Percentage(of("influence_min_share")),
	)
	if s.asksToShare() {
		cells = append(cells, s.sharedCell(group))
	}
	cells = append(cells, s.timeTo(group))
	if s.overloaded(group) {
		cells[len(cells)-1] += " (overloaded)"
	}
	if slices.ContainsFunc(group, func(i int) bool { return s.Runs[i].Orders > 0 }) {
		cells[len(cells)-1] += " (changed from the dashboard)"
	}
	return strings.Join(cells, "\t") + "\t"
}

// Percentage formats a peer's share as the dashboard does: a small share has two significant digits.
func Percentage(share float64) string {
	switch {
	case math.IsNaN(share):
		return "-"
	case share < 0.095:
		return fmt.Sprintf("%.2g %%", 100*share)
	}
	return fmt.Sprintf("%.0f %%", 100*share)
}

// worstRecall returns the class whose median recall is lowest.
func (s *Summary) worstRecall(group []int) (class string, recall float64) {
	recall = math.Inf(1)
	classes, _ := s.columns()
	for _, c := range classes {
		if value := Median(s.Runs, group, "recall/"+c); value < recall {
			class, recall = c, value
		}
	}
	return class, recall
}

// timeTo formats the median time to the target, with the range if there are several seeds.
func (s *Summary) timeTo(group []int) string {
	seconds := func(v float64) string {
		if math.IsInf(v, 1) {
			return "-"
		}
		return fmt.Sprintf("%.1f s", v)
	}
	text := seconds(Median(s.Runs, group, "time_to_target_s"))
	if len(group) == 1 {
		return text
	}
	low, high := math.Inf(1), math.Inf(-1)
	for _, i := range group {
		value, _ := s.Runs[i].Metric("time_to_target_s")
		low, high = min(low, value), max(high, value)
	}
	bare := func(v float64) string { return strings.TrimSuffix(seconds(v), " s") }
	return fmt.Sprintf("%s [%s %s]", text, bare(low), bare(high))
}

func (s *Summary) overloaded(group []int) bool {
	for _, i := range group {
		if s.Runs[i].Overloaded {
			return true
		}
	}
	return false
}

// writeVerdicts prints the number of passed expectations, the claims, and each failed expectation with a command that
// repeats it.
func (s *Summary) writeVerdicts(w io.Writer, repeat func(Result) string) error {
	if len(s.Expectations) == 0 {
		return nil
	}
	failed := 0
	for _, v := range s.Expectations {
		if !v.OK {
			failed++
		}
	}
	text := fmt.Sprintf("\nexpectations  %d ok, %d failed\n", len(s.Expectations)-failed, failed)
	for _, v := range s.Expectations {
		said := v.Text + "\n"
		if v.Claim != "" {
			said = v.Claim + "\n          " + said
		}
		switch {
		case !v.OK:
			text += "  FAILED  " + said
		case v.Claim != "":
			text += "  ok      " + said
		}
		if !v.OK && len(v.Runs) > 0 {
			text += "          repeat:  " + repeat(s.Runs[v.Runs[0]]) + "\n"
		}
	}
	_, err := io.WriteString(w, text)
	return err
}
