package results

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/starling-ml/starling/testnet/internal/naming"
)

// matrix compares recipes in several cases: a row for each set of other swept values, a column for each
// recipe.
type matrix struct {
	rows, recipes []string
	groups        map[[2]string][]int // of results, by row and recipe
}

// newMatrix arranges results in order of first appearance.
func newMatrix(results []Result) matrix {
	m := matrix{groups: map[[2]string][]int{}}
	for _, group := range groups(results) {
		first := &results[group[0]]
		row := first.rowLabel()
		if !slices.Contains(m.rows, row) {
			m.rows = append(m.rows, row)
		}
		if !slices.Contains(m.recipes, first.Recipe) {
			m.recipes = append(m.recipes, first.Recipe)
		}
		m.groups[[2]string{row, first.Recipe}] = group
	}
	return m
}

// rowLabel returns the case and the swept values other than the recipe.
func (r *Result) rowLabel() string {
	var parts []string
	if name, ok := r.Sweep[naming.CaseKey]; ok {
		parts = append(parts, name)
	}
	for _, key := range slices.Sorted(maps.Keys(r.Sweep)) {
		if key != naming.CaseKey {
			parts = append(parts, naming.ShortKey(key)+"="+r.Sweep[key])
		}
	}
	return strings.Join(parts, " ")
}

// twoDimensional reports whether the matrix has several rows and several columns.
func (m matrix) twoDimensional() bool { return len(m.rows) > 1 && len(m.recipes) > 1 }

// defaultWidth is used when the width of the terminal is unknown.
const defaultWidth = 80

// write prints one value per cell. Columns that do not fit continue in another block below.
func (m matrix) write(w io.Writer, width int, cell func(group []int) string) error {
	margin := 0
	for _, row := range m.rows {
		margin = max(margin, utf8.RuneCountInString(row))
	}
	width = cmp.Or(width, defaultWidth)
	var text strings.Builder
	for from := 0; from < len(m.recipes); {
		left, to := width-margin, from
		for ; to < len(m.recipes) && (to == from || left >= m.columnWidth(to, cell)); to++ {
			left -= m.columnWidth(to, cell)
		}
		m.block(&text, margin, m.recipes[from:to], cell)
		from = to
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// block prints some columns.
func (m matrix) block(text *strings.Builder, margin int, recipes []string, cell func(group []int) string) {
	line := func(label string, content func(recipe string) string) {
		row := pad(label, -margin)
		for _, recipe := range recipes {
			row += pad(content(recipe), m.columnWidth(slices.Index(m.recipes, recipe), cell))
		}
		text.WriteString(strings.TrimRight(row, " ") + "\n")
	}
	line("", func(recipe string) string { return recipe })
	for _, row := range m.rows {
		line(row, func(recipe string) string { return m.cell(row, recipe, cell) })
	}
}

// cell returns the text of a cell, which is empty if it has no runs.
func (m matrix) cell(row, recipe string, cell func(group []int) string) string {
	group := m.groups[[2]string{row, recipe}]
	if group == nil {
		return ""
	}
	return cell(group)
}

// columnWidth returns the width of column i, including its padding.
func (m matrix) columnWidth(i int, cell func(group []int) string) int {
	width := utf8.RuneCountInString(m.recipes[i])
	for _, row := range m.rows {
		width = max(width, utf8.RuneCountInString(m.cell(row, m.recipes[i], cell)))
	}
	return width + padding
}

// pad fills a text with spaces to a width, before it or, if the width is negative, behind it.
func pad(text string, width int) string {
	spaces := func(width int) string { return strings.Repeat(" ", max(0, width-utf8.RuneCountInString(text))) }
	if width < 0 {
		return text + spaces(-width)
	}
	return spaces(width) + text
}

// panel is a titled matrix of one metric.
type panel struct {
	title  string
	figure func(group []int) string
}

// panels returns the matrices to print.
func (s *Summary) panels() []panel {
	all := []panel{{"loss at the end, median over seeds", func(group []int) string {
		return fmt.Sprintf("%.4g", Median(s.Runs, group, "loss"))
	}}}
	if s.anyReachedTarget() {
		all[0] = panel{
			"time to target in seconds, median over seeds [least most]; - is not reached",
			func(group []int) string { return strings.ReplaceAll(s.timeTo(group), " s", "") },
		}
	}
	if s.ranScripts() {
		if !s.anyReachedTarget() {
			all = nil // the loss is among the figures
		}
		all = append(all, s.figurePanels()...)
	}
	if s.isClassification() {
		all = append(all, panel{"recall of the worst class, median over seeds", func(group []int) string {
			class, recall := s.worstRecall(group)
			return fmt.Sprintf("%.3f (%s)", recall, class)
		}})
	}
	if s.asksToShare() {
		all = append(all,
			panel{"steps whose batches the peers shared, median over seeds", s.sharedCell},
			panel{"seconds to the end of the job or to the time limit, median over seeds", func(group []int) string {
				return fmt.Sprintf("%.1f", Median(s.Runs, group, "time_s"))
			}})
	}
	for _, key := range s.tuned() {
		all = append(all, panel{key + ", as tuned", func(group []int) string { return s.Runs[group[0]].Tuned[key] }})
	}
	return all
}

// writeMatrix prints the comparison of recipes in several cases.
func (s *Summary) writeMatrix(w io.Writer, m matrix, width int) error {
	for i, p := range s.panels() {
		if i > 0 {
			p.title = "\n" + p.title
		}
		if _, err := io.WriteString(w, p.title+"\n"); err != nil {
			return err
		}
		if err := m.write(w, width, p.figure); err != nil {
			return err
		}
	}
	return nil
}

// anyReachedTarget reports whether any run met its target.
func (s *Summary) anyReachedTarget() bool {
	return slices.ContainsFunc(s.Runs, func(r Result) bool {
		at, _ := r.Metric("time_to_target_s")
		return !math.IsInf(at, 1)
	})
}
