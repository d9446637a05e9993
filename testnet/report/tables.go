package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/testnet/results"
)

// tables returns the tables of a group. Pending runs are in none of them.
func (g *group) tables() []Table {
	if len(g.finished()) == 0 {
		return nil
	}
	all := []Table{g.results()}
	if t := g.wholeBatches(); t.Rows != nil {
		all = append(all, t)
	}
	if g.repeated() && g.targeted() {
		all = append(all, g.targets())
	}
	if classes := g.classes(); len(classes) > 0 {
		all = append(all, g.recall(classes))
	}
	return all
}

// repeated reports whether a recipe of the group has several finished runs.
func (g *group) repeated() bool {
	return slices.ContainsFunc(g.series, func(s *series) bool { return len(s.runs) > 1 })
}

// targeted reports whether the group has a target. Without a network.json this is unknown, and assumed.
func (g *group) targeted() bool {
	n := g.network()
	return n == nil || n.Metric != ""
}

// goal describes the target.
func (g *group) goal() string {
	if text := g.scriptGoal(); text != "" {
		return text
	}
	if n := g.network(); n != nil {
		return fmt.Sprintf("%s of the average model %s %s", n.Metric, comparison(n.Metric), figure(n.Target))
	}
	return "as config.yaml sets it, if at all"
}

// targets is the distribution of the time to target over seeds.
func (g *group) targets() Table {
	t := Table{
		Caption: "Time to target",
		Header:  []string{"recipe", "reached", "median", "95 % interval", "least", "most"},
		Note: "The interval is that of the median, by bootstrap. A run that did not reach the target counts as " +
			"infinitely late. With fewer than six seeds the interval is no more than the range.",
	}
	for _, s := range g.finished() {
		times := s.values(toTarget.metric)
		reached := 0
		for _, v := range times {
			if !math.IsInf(v, 1) {
				reached++
			}
		}
		t.Rows = append(t.Rows, []string{
			s.recipe, fmt.Sprintf("%d of %d", reached, len(times)), seconds(median(times)),
			s.interval(times), seconds(slices.Min(times)), seconds(slices.Max(times)),
		})
	}
	return t
}

func comparison(metric string) string {
	if metric == "loss" {
		return "at most"
	}
	return "at least"
}

// interval is the 95 % interval of the median time to the target.
func (s *series) interval(times []float64) string {
	if len(times) < 2 {
		return "one run: none"
	}
	low, high := bootstrap(times, stream("time_to_target_s", s.group.name, s.group.variant, s.recipe))
	if math.IsInf(low, 1) {
		return seconds(low)
	}
	return seconds(low) + " to " + seconds(high)
}

// column is a metric as a column of a table.
type column struct {
	metric, header string
	text           func(float64) string
}

// Columns that the terminal also prints have its headers and units.
var (
	toTarget  = column{"time_to_target_s", "to target", seconds}
	accuracy  = column{"accuracy", "accuracy", share}
	worstPeer = column{"accuracy_min", "worst peer", share}
	loss      = column{"loss", "loss", figure}
	stepRate  = column{"steps_per_s", "steps/s", rough}
	waits     = column{"waiting_ratio", "waiting", percent}
	influence = column{"influence_min_share", "influence", results.Percentage}
	shared    = column{"shared_ratio", "shared", percent}
	duration  = column{"time_s", "duration", seconds}
)

// columns returns the main metrics of the group's task.
func (g *group) columns() []column {
	var all []column
	if g.targeted() {
		all = append(all, toTarget)
	}
	if g.scripted() {
		return slices.Concat(all, g.figureColumns(), g.paceColumns())
	}
	if len(g.classes()) > 0 {
		all = append(all, accuracy, worstPeer)
	}
	all = append(all, loss)
	// A diverged classifier has no classes either, so look for a value.
	if slices.ContainsFunc(g.finished(), func(s *series) bool {
		return slices.ContainsFunc(s.runs, func(r *run) bool { return r.result.RMSE > 0 })
	}) {
		all = append(all, column{"rmse", "rmse", figure})
	}
	return append(all, g.paceColumns()...)
}

// paceColumns returns the main metrics that do not depend on the task.
func (g *group) paceColumns() []column {
	if g.asksToShare() {
		return []column{stepRate, waits, influence, shared, duration}
	}
	return []column{stepRate, waits, influence}
}

// results is the table of final metrics.
func (g *group) results() Table {
	t := Table{
		Caption: "Results",
		Header:  []string{"recipe"},
		Note: "Accuracy and loss are means over the peers' own models. Waiting is the share of time between the end of " +
			"a block and its mix. Influence is the smallest share of any peer in the mixes of the others, as on the " +
			"dashboard; the shares of all live peers sum to 100 %. Round is the mean time between a peer's mixes at " +
			"the end of a block. Gradients lost are local steps that were discarded, or that no neighbour mixed " +
			"in their own round.",
	}
	if g.scripted() {
		_, rest, _ := strings.Cut(t.Note, ". ")
		t.Note = figuresNote + " " + rest
	}
	if g.targeted() {
		t.Note = "Target: " + g.goal() + ". " + t.Note
	}
	if g.asksToShare() {
		t.Note += " " + sharingNote
	}
	if g.repeated() {
		t.Caption += ": median and range over seeds"
	}
	columns := append(g.columns(),
		column{"consensus_distance", "consensus distance", rough}, column{"round_s", "round", seconds},
		column{"sent_bytes", "sent", bytesText}, column{"gradients_lost", "gradients lost", figure})
	finished := g.finished()
	if slices.ContainsFunc(finished, func(s *series) bool { return slices.Max(s.values("passes")) > 0 }) {
		columns = append(columns, column{"passes", "passes over the data", figure})
	}
	for _, c := range columns {
		t.Header = append(t.Header, c.header)
	}
	tuned := slices.ContainsFunc(finished, func(s *series) bool { return s.tuned() != "" })
	if tuned {
		t.Header = append(t.Header, "tuned")
	}
	for _, s := range finished {
		row := append([]string{s.recipe}, s.cells(columns)...)
		if tuned {
			row = append(row, s.tuned())
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func (s *series) cells(columns []column) []string {
	var row []string
	for _, c := range columns {
		row = append(row, ranged(s.values(c.metric), c.text))
	}
	return row
}

// tuned lists the settings that were chosen for a recipe on other seeds.
func (s *series) tuned() string { return strings.ReplaceAll(pairs(s.runs[0].result.Tuned), ";", " ") }

// ranged is a median with its range.
func ranged(values []float64, text func(float64) string) string {
	if len(values) == 0 {
		return "not recorded"
	}
	numbers := slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	if len(numbers) == 0 {
		return "not a number"
	}
	middle, low, high := text(median(numbers)), text(slices.Min(numbers)), text(slices.Max(numbers))
	switch missing := len(values) - len(numbers); {
	case missing > 0:
		return fmt.Sprintf("%s (%s; %d NaN)", middle, span(low, high), missing)
	case low == high:
		return middle
	default:
		return fmt.Sprintf("%s (%s)", middle, span(low, high))
	}
}

// span is a range, whose unit is written once.
func span(low, high string) string {
	if bare, unit, found := strings.Cut(low, " "); found && strings.HasSuffix(high, " "+unit) {
		low = bare
	}
	return low + "–" + high
}

// recall is the table of each class's recall.
func (g *group) recall(classes []string) Table {
	t := Table{
		Caption: "Recall of each class",
		Header:  append([]string{"recipe", "worst class"}, classes...),
		Note:    "Mean over the peers' own models.",
	}
	if g.repeated() {
		t.Caption += ": median over seeds"
	}
	for _, s := range g.finished() {
		row := []string{s.recipe, ""}
		lowest := math.Inf(1)
		for _, class := range classes {
			values := s.values("recall/" + class)
			if len(values) == 0 {
				row = append(row, "not recorded")
				continue
			}
			m := median(values)
			row = append(row, share(m))
			if m < lowest {
				lowest = m
				row[1] = fmt.Sprintf("%s\u00a0(%s)", share(m), class)
			}
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// versions is the table of the time to target by version of the program. It is nil if there is only one version.
func (r *Report) versions() *Table {
	if len(r.builds) < 2 {
		return nil
	}
	t := &Table{
		Caption: "Time to target by version", Header: []string{"network", "recipe"},
		Note: "Median over seeds [95 % interval by bootstrap]. Networks are matched by their names and cases: look at what " +
			"ran whether their settings are the same.",
	}
	row := map[[2]string]int{}
	for i, b := range r.builds {
		t.Header = append(t.Header, b.title())
		for _, g := range b.groups {
			for _, s := range g.finished() {
				key := [2]string{g.title, s.recipe}
				if _, known := row[key]; !known {
					row[key] = len(t.Rows)
					t.Rows = append(t.Rows, append(key[:], slices.Repeat([]string{"not run"}, len(r.builds))...))
				}
				t.Rows[row[key]][2+i] = s.target()
			}
		}
	}
	return t
}

// target is the median time to the target and its interval.
func (s *series) target() string {
	if !s.group.targeted() {
		return "no target"
	}
	times := s.values("time_to_target_s")
	if len(times) < 2 {
		return seconds(median(times))
	}
	return seconds(median(times)) + " [" + strings.ReplaceAll(s.interval(times), " to ", ", ") + "]"
}

// runTable has a row for every finished run.
func (r *Report) runTable() Table {
	t := Table{
		Caption: "All runs", Note: "report.csv has these runs with more columns.",
		Header: []string{"folder", "version", "clock", "network", "recipe", "seed", "to target", "accuracy", "loss", "sent"},
	}
	for _, b := range r.builds {
		for _, g := range b.groups {
			for _, s := range g.series {
				for _, one := range s.runs {
					t.Rows = append(t.Rows, one.cells(g))
				}
			}
		}
	}
	t.dropConstant(slices.Index(t.Header, "seed"))
	return t
}

// dropConstant removes those of the first n columns that have the same text in all of several rows.
func (t *Table) dropConstant(n int) {
	for i := n - 1; i >= 0 && len(t.Rows) > 1; i-- {
		if slices.ContainsFunc(t.Rows, func(row []string) bool { return row[i] != t.Rows[0][i] }) {
			continue
		}
		t.Header = slices.Delete(t.Header, i, i+1)
		for k, row := range t.Rows {
			t.Rows[k] = slices.Delete(row, i, i+1)
		}
	}
}

func (r *run) cells(g *group) []string {
	result, time, right := &r.result, "-", "-"
	if v, _ := result.Metric(toTarget.metric); g.targeted() {
		time = seconds(v)
	}
	if v, ok := result.Metric(accuracy.metric); ok {
		right = share(v)
	}
	return []string{
		r.job.name, r.job.Meta.Version, g.clock(), g.title, result.Recipe, strconv.FormatUint(result.Seed, 10),
		time, right, figure(float64(result.Loss)), bytesText(float64(result.SentBytes)),
	}
}

// rough formats a number with three significant digits, or as a whole number.
func rough(v float64) string {
	if v >= 100 && v < 1e7 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

func share(v float64) string   { return fmt.Sprintf("%.3f", v) }
func percent(v float64) string { return fmt.Sprintf("%.0f %%", 100*v) }

// bytesText formats a number of bytes with a unit.
func bytesText(v float64) string {
	for _, unit := range []string{"B", "kB", "MB", "GB"} {
		if v < 999.5 { // larger values round to 1000
			return fmt.Sprintf("%.3g %s", v, unit)
		}
		v /= 1000
	}
	return fmt.Sprintf("%.3g TB", v)
}
