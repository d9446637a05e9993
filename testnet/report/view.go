package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// maxOpenHeatMaps is the number of networks above which their heat maps are collapsed.
const maxOpenHeatMaps = 4

// group builds the view of a group.
func (f *figures) group(g *group) (*GroupView, error) {
	name := fmt.Sprintf("%02d-%s", g.number, slug(g.title))
	v := &GroupView{
		ID: g.htmlID(), Title: g.title, Description: g.description(), Virtual: g.virtual(),
		Figures: g.tables(), Seeds: g.repeated(), Closed: f.collapsed,
		ManyRecipes: len(g.series) > len(colours) || len(g.build.groups) > maxOpenHeatMaps,
	}
	v.Missing = g.missing()
	err := f.evaluations(v, g, name)
	if err == nil && !f.brief {
		err = f.iterations(v, g, name)
	}
	if err == nil && !f.brief {
		err = f.pairs(v, g, name)
	}
	if err == nil && !f.brief {
		err = f.others(v, g, name)
	}
	return v, err
}

func (g *group) htmlID() string { return fmt.Sprintf("network-%d", g.number) }

// caption is the title of a plot of the group.
func (g *group) caption(what string) string {
	return fmt.Sprintf("%s: %s (%s)", g.label(), what, g.clock())
}

// others plots the staleness and the topology.
func (f *figures) others(v *GroupView, g *group, name string) (err error) {
	if v.Others, err = f.staleness(g, name+"-staleness"); err != nil {
		return err
	}
	if len(v.Others) == 0 {
		v.Missing = append(v.Missing,
			"Staleness is not shown: no run logged windows or mixes (output.events: window or step).")
	}
	drawn, err := f.topology(g, name+"-topology")
	if drawn.Missing != "" {
		v.Missing = append(v.Missing, drawn.Missing)
	} else {
		v.Others = append(v.Others, drawn)
	}
	return err
}

func lossOf(p point) float64     { return p.loss }
func accuracyOf(p point) float64 { return p.accuracy }

// overTime returns an empty plot of a metric of the average model.
func (g *group) overTime(title, metric string) lines {
	l := lines{
		title: fmt.Sprintf("%s: %s (%s)", title, metric, g.clock()), logarithmic: metric == "loss",
		x: "seconds, " + g.clock(), y: metric + " of the average model",
	}
	if n := g.network(); n != nil && n.Metric == metric {
		l.reference = n.Target
	}
	return l
}

// evaluations plots the loss and, for a classifier, the accuracy of the average model.
func (f *figures) evaluations(v *GroupView, g *group, name string) error {
	if g.scripted() {
		return f.scriptFigures(v, g, name)
	}
	draw := func(metric string, of func(point) float64) error {
		l := g.overTime(g.label(), metric)
		l.events = g.events()
		drawn, err := f.panels(g, name+"-"+metric, l, func(s *series) []line { return s.curves(of) })
		v.Curves = append(v.Curves, drawn...)
		return err
	}
	if err := draw("loss", lossOf); err != nil {
		return err
	}
	if len(v.Curves) == 0 {
		v.Missing = append(v.Missing, "Loss against time is not shown: no run has logged two finite evaluations.")
	}
	if f.brief {
		return nil
	}
	return draw("accuracy", accuracyOf)
}

// pairs draws the heat maps of influence and waiting.
func (f *figures) pairs(v *GroupView, g *group, name string) error {
	for _, one := range []struct {
		matrix                         func(*series) *matrix
		kind, title, unit, row, column string
		place                          *[]Figure
	}{
		{(*series).influence, "influence", "influence", "", "in the mixes of", "weight of", &v.Influence},
		{(*series).waits, "waits", "waiting", ", s", "who waited", "for whom", &v.Waits},
	} {
		var without []string
		for i, s := range g.series {
			if one.kind == "waits" && s.mostlyShares() {
				v.Missing = append(v.Missing, s.recipe+": waiting between peers is not shown: waits for sums are not logged.")
				continue
			}
			m := one.matrix(s)
			if m == nil {
				without = append(without, s.recipe)
				continue
			}
			p, err := m.draw(fmt.Sprintf("%s: %s%s (%s)", s.recipe, one.title, one.unit, g.clock()), one.column, one.row)
			if err != nil {
				v.Missing = append(v.Missing, fmt.Sprintf("The %s between peers is not drawn: %v.", one.title, err))
				break
			}
			file := fmt.Sprintf("%s-%s-%s", name, one.kind, slug(s.recipe))
			if slices.ContainsFunc(g.series[:i], func(o *series) bool { return slug(o.recipe) == slug(s.recipe) }) {
				file += fmt.Sprintf("-%d", i+1)
			}
			drawn, err := f.add(file, p, square)
			if err != nil {
				return err
			}
			*one.place = append(*one.place, drawn)
		}
		if len(without) > 0 {
			v.Missing = append(v.Missing, fmt.Sprintf("%s: %s between peers is not shown: no window with a mix was logged.",
				some(without), one.title))
		}
	}
	return nil
}

// description summarises a group's network in one line.
func (g *group) description() string {
	clock := "on the wall clock"
	if g.virtual() {
		clock = "on the virtual clock"
	}
	n := g.network()
	if n == nil {
		return fmt.Sprintf("%s, %s.", counted(g.series[0].runs[0].result.Peers, "peer"), clock)
	}
	text := fmt.Sprintf("%s, topology %s with %s, %s.", counted(len(n.Peers), "peer"), n.Graph,
		counted(len(n.Edges), "edge"), clock)
	if about := g.job.settings["cases."+n.Sweep["case"]+".description"]; about != "" {
		text += fmt.Sprintf(" Case %s: %s.", n.Sweep["case"], strings.TrimRight(about, ".\n"))
	}
	var slow, late []string
	for _, p := range n.Peers {
		if p.Slow {
			slow = append(slow, fmt.Sprintf("%s (%s a step)", p.Name, seconds(p.Step)))
		}
		if p.Late {
			late = append(late, p.Name)
		}
	}
	if len(slow) > 0 {
		text += " Slow: " + some(slow) + "."
	}
	if len(late) > 0 {
		text += " Joining later: " + some(late) + "."
	}
	return text + g.scriptText(n.Script)
}

// some lists at most eight names.
func some(names []string) string {
	const most = 8
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// missing lists the runs of the group that have no logs, or unreliable ones.
func (g *group) missing() []string {
	var without, overloaded []string
	for _, s := range g.series {
		bare := len(s.runs) - len(s.logged())
		if bare > 0 && bare < len(s.runs) {
			without = append(without, fmt.Sprintf("%s: %d of %d runs have no event log; curves are those of the others.",
				s.recipe, bare, len(s.runs)))
		} else if bare > 0 {
			without = append(without, s.recipe+": no run has an event log.")
		}
		for _, r := range s.runs {
			if r.result.Overloaded {
				overloaded = append(overloaded, fmt.Sprintf("%s with seed %d", s.recipe, r.result.Seed))
			}
		}
	}
	if n := g.network(); n == nil && len(without) == len(g.series) {
		without = []string{"No run has an event log (output.events was none, or the files were removed): what follows " +
			"from events is not shown."}
	}
	if len(overloaded) > 0 {
		without = append(without, "The machine could not keep the step times, so these overloaded runs have unreliable "+
			"times: "+some(overloaded)+".")
	}
	return without
}

// seconds formats a duration with a unit.
func seconds(v float64) string {
	switch {
	case math.IsInf(v, 1):
		return "not reached"
	case v != 0 && v < 0.9995: // larger values round to 1 s
		return fmt.Sprintf("%.3g ms", 1000*v)
	case v < 100:
		return fmt.Sprintf("%.3g s", v)
	default:
		return fmt.Sprintf("%.0f s", v)
	}
}
