package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// finished returns the series of all networks that have a finished run, and their recipes.
func (b *build) finished() (all []*series, recipes []string) {
	for _, g := range b.groups {
		for _, s := range g.finished() {
			all = append(all, s)
			if !slices.Contains(recipes, s.recipe) {
				recipes = append(recipes, s.recipe)
			}
		}
	}
	return all, recipes
}

// oneManifest reports whether the networks differ only in their cases and swept values.
func (b *build) oneManifest() bool {
	first := b.groups[0]
	return !slices.ContainsFunc(b.groups, func(g *group) bool { return g.name != first.name || g.hash != first.hash })
}

// label names a network among those of its build.
func (g *group) label() string {
	if g.variant != "" && g.build.oneManifest() {
		return strings.TrimPrefix(g.variant, "case=") // as in the terminal
	}
	return g.title
}

// cost is the median of a metric for which less is better. NaN counts as infinite.
func (s *series) cost(c column) float64 {
	values := s.values(c.metric)
	for i, v := range values {
		if math.IsNaN(v) {
			values[i] = math.Inf(1)
		}
	}
	return median(values)
}

// byRank orders series by their time to target, then by their final loss.
func byRank(a, b *series) int {
	return cmp.Or(cmp.Compare(a.cost(toTarget), b.cost(toTarget)), cmp.Compare(a.cost(loss), b.cost(loss)))
}

// overview compares the networks of a build. It is nil if there is nothing to compare.
func (b *build) overview() *Table {
	all, recipes := b.finished()
	switch {
	case len(all) == 0 || all[0].group == all[len(all)-1].group:
		return nil
	case len(recipes) > 1:
		return b.byRecipe(recipes)
	}
	t := &Table{Caption: recipes[0] + " in all networks", Header: []string{"network"}}
	if len(all) > maxGroups && b.oneManifest() {
		slices.SortStableFunc(all, byRank)
		t.Note = "Sorted by time to target, then by loss. The plots show the first seven in colour."
	}
	var columns []column
	for _, s := range all {
		for _, c := range s.group.columns() {
			if !slices.Contains(t.Header, c.header) {
				columns, t.Header = append(columns, c), append(t.Header, c.header)
			}
		}
	}
	for _, s := range all {
		row := append([]string{s.group.label()}, s.cells(columns)...)
		if at := slices.Index(t.Header, toTarget.header); at >= 0 && !s.group.targeted() {
			row[at] = "no target"
		}
		t.Rows, t.Links = append(t.Rows, row), append(t.Links, s.group.htmlID())
	}
	if slices.ContainsFunc(b.groups, (*group).repeated) {
		t.Caption += ": median and range over seeds"
	}
	return t
}

// byRecipe has a row for each network and a column for each recipe. It shows the time to target or, if no network
// has a target, the final loss.
func (b *build) byRecipe(recipes []string) *Table {
	t := &Table{
		Caption: "Time to target in all networks", Header: append([]string{"network"}, recipes...),
		Note: "The lowest value of a row is bold.",
	}
	shown, text := toTarget, (*series).target
	if !slices.ContainsFunc(b.groups, (*group).targeted) {
		t.Caption, shown = "Final loss in all networks", loss
		text = func(s *series) string { return ranged(s.values(loss.metric), loss.text) }
	}
	if slices.ContainsFunc(b.groups, (*group).repeated) {
		t.Note += " Values are medians over seeds, with a [95 % interval by bootstrap] or a (range)."
	}
	for _, g := range b.groups {
		row := append([]string{g.label()}, slices.Repeat([]string{"-"}, len(recipes))...)
		var best []int
		lowest := math.MaxFloat64
		for _, s := range g.finished() {
			at, cost := 1+slices.Index(recipes, s.recipe), s.cost(shown)
			if row[at] = text(s) + s.sharedMark(); cost < lowest {
				best, lowest = nil, cost
			}
			if cost == lowest && len(g.finished()) > 1 {
				best = append(best, at)
			}
		}
		t.Rows, t.Links, t.Best = append(t.Rows, row), append(t.Links, g.htmlID()), append(t.Best, best)
	}
	return t
}

// overview plots the networks of a sweep with one recipe together: the best in colour, the others pale.
func (f *figures) overview(b *build, number int) ([]Figure, error) {
	all, recipes := b.finished()
	if len(all) < 2 || len(recipes) > 1 || !b.oneManifest() ||
		slices.ContainsFunc(b.groups, func(g *group) bool { return g.virtual() != b.groups[0].virtual() }) {
		return nil, nil
	}
	if len(all) > len(colours) {
		slices.SortStableFunc(all, byRank)
	}
	if all[0].group.scripted() {
		return f.scriptOverview(b, all, number)
	}
	var drawn []Figure
	for i, metric := range []string{"loss", "accuracy"} {
		l := together(all, metric, []func(point) float64{lossOf, accuracyOf}[i])
		if len(l.curves) == 0 {
			continue
		}
		p, err := l.plot()
		if err != nil {
			return nil, err
		}
		one, err := f.add(fmt.Sprintf("overview-%d-%s", number, metric), p, wide)
		if err != nil {
			return nil, err
		}
		drawn = append(drawn, one)
	}
	return drawn, nil
}

// together returns a plot with the median curve of each series. The first ones get colours and set the range of y,
// so that a diverging run does not flatten them.
func together(all []*series, metric string, of func(point) float64) lines {
	first := all[0].group
	l := first.overTime(first.name, metric)
	for order, s := range all {
		if s.group.goal() != first.goal() {
			l.reference = 0
		}
		curves := curvesOf(s.logged(), of)
		if len(curves) == 0 {
			continue
		}
		c := line{name: s.group.label(), order: order, band: bandOf(curves)}
		c.low, c.high = c.middle, c.middle
		if order < len(colours) {
			l.add(c)
			continue
		}
		c.name, c.order, c.thin = counted(len(all)-len(colours), "other"), -1, true
		if len(c.x) > 1 && len(l.curves) > 0 {
			l.curves = append(l.curves, c)
			l.xs.add(c.x...)
			l.ys.add(slices.Min(c.middle))
		}
	}
	return l
}
