package report

import (
	"fmt"
	"image/color"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// The curves of one plot have different colours (Okabe and Ito). Patterns help to tell them apart in print.
var (
	colours = []color.RGBA{
		{0x00, 0x72, 0xb2, 0xff},
		{0xd5, 0x5e, 0x00, 0xff},
		{0x00, 0x9e, 0x73, 0xff},
		{0xcc, 0x79, 0xa7, 0xff},
		{0xe6, 0x9f, 0x00, 0xff},
		{0x56, 0xb4, 0xe9, 0xff},
		{0x33, 0x33, 0x33, 0xff},
	}
	dashes = [][]vg.Length{nil, {6, 3}, {2, 2}, {8, 2, 2, 2}}
)

var (
	grey = color.RGBA{0x77, 0x77, 0x77, 0xff}
	pale = color.RGBA{0xcc, 0xcc, 0xcc, 0xff}
)

// lines is a plot of curves with their range.
type lines struct {
	title, x, y string
	logarithmic bool // of y, if all values are positive
	curves      []line
	xs, ys      extent // what the axes must show
	events      []fault
	reference   float64 // a value of y to be reached; 0: none
}

// line is one curve of a plot.
type line struct {
	name  string // curves with the same name share an entry of the legend
	order int    // selects the colour and pattern; negative for a pale curve in the background
	thin  bool
	band
}

// newPlot returns an empty plot in the style of the report.
func newPlot(title, x, y string) *chart {
	p := plot.New()
	p.Title.Text, p.X.Label.Text, p.Y.Label.Text = title, x, y
	face := func(size vg.Length) font.Font {
		return font.From(font.Font{Typeface: "Liberation", Variant: "Sans"}, size)
	}
	p.Title.TextStyle.Font = face(11)
	p.Title.Padding = 6
	p.Legend.TextStyle.Font = face(10)
	for _, axis := range []*plot.Axis{&p.X, &p.Y} {
		axis.Label.TextStyle.Font = face(10)
		axis.Tick.Label.Font = face(10)
	}
	return &chart{Plot: p}
}

// plot makes the plot.
func (l *lines) plot() (*chart, error) {
	p := newPlot(l.title, l.x, l.y)
	grid := plotter.NewGrid()
	grid.Horizontal.Color, grid.Vertical.Color = color.Gray{0xe4}, color.Gray{0xf2}
	p.Add(grid)
	var above []plot.Plotter
	for _, c := range l.curves {
		curve, err := c.add(p)
		if err != nil {
			return nil, fmt.Errorf("plot %s: %w", l.title, err)
		}
		if c.order < 0 {
			p.Add(curve)
		} else {
			above = append(above, curve)
		}
	}
	p.Add(above...)
	l.xs.apply(&p.X, false)
	l.ys.apply(&p.Y, l.logarithmic)
	if l.reference != 0 && l.reference > p.Y.Min && l.reference < p.Y.Max {
		p.Add(target(l.reference))
		p.legend = append(p.legend, entry{name: "target " + figure(l.reference), style: ruleStyle})
	}
	p.Add(faults(l.events))
	return p, nil
}

// add adds the range and the legend entry of a curve to p. It returns the curve, which belongs above all ranges.
func (l *line) add(p *chart) (*plotter.Line, error) {
	stroke, style := pale, draw.LineStyle{Width: vg.Points(1.6)}
	if l.order >= 0 {
		stroke, style.Dashes = colours[l.order%len(colours)], dashes[l.order%len(dashes)]
	}
	if style.Color = stroke; l.thin {
		style.Width, style.Dashes = vg.Points(0.6), nil
	}
	points := make(plotter.XYs, len(l.x))
	around := make(plotter.XYs, 2*len(l.x))
	ranged := false
	for i, x := range l.x {
		points[i] = plotter.XY{X: x, Y: l.middle[i]}
		around[i] = plotter.XY{X: x, Y: l.low[i]}
		around[len(around)-1-i] = plotter.XY{X: x, Y: l.high[i]}
		ranged = ranged || l.low[i] != l.high[i]
	}
	if ranged {
		area, err := plotter.NewPolygon(around)
		if err != nil {
			return nil, err
		}
		area.Color = color.NRGBA{stroke.R, stroke.G, stroke.B, 0x30}
		area.LineStyle.Width = 0
		p.Add(area)
	}
	curve, err := plotter.NewLine(points)
	if err != nil {
		return nil, err
	}
	curve.LineStyle = style
	if !slices.ContainsFunc(p.legend, func(e entry) bool { return e.name == l.name }) {
		p.legend = append(p.legend, entry{name: l.name, style: style})
	}
	return curve, nil
}

var ruleStyle = draw.LineStyle{Color: grey, Width: vg.Points(0.8), Dashes: []vg.Length{3, 3}}

// target is a horizontal line at the value that a run should reach. Its label is in the legend, where no curve can
// cross it.
type target float64

// Plot implements plot.Plotter.
func (t target) Plot(c draw.Canvas, p *plot.Plot) {
	_, y := p.Transforms(&c)
	at := y(float64(t))
	c.StrokeLine2(ruleStyle, c.Min.X, at, c.Max.X, at)
}

// faults are vertical lines at the scheduled actions, in the order of time.
type faults []fault

// Plot implements plot.Plotter. It omits a label that would overlap the previous one.
func (f faults) Plot(c draw.Canvas, p *plot.Plot) {
	x, _ := p.Transforms(&c)
	style := p.X.Tick.Label
	style.Color, style.Rotation, style.XAlign, style.YAlign = grey, math.Pi/2, draw.XLeft, draw.YTop
	free := c.Min.X
	for _, e := range f.merged((p.X.Max - p.X.Min) / 200) {
		if e.at < p.X.Min || e.at > p.X.Max {
			continue
		}
		c.StrokeLine2(ruleStyle, x(e.at), c.Min.Y, x(e.at), c.Max.Y)
		if x(e.at) >= free {
			text := strings.TrimSpace(e.do + " " + strings.Join(e.targets, ", ") + " " + e.args)
			c.FillText(style, vg.Point{X: x(e.at) + 2, Y: c.Min.Y + 4}, fit(style, text, c.Size().Y-8))
			free = x(e.at) + style.Font.Size + 4
		}
	}
}

// merged joins equal actions that follow each other within some seconds.
func (f faults) merged(within float64) faults {
	var all faults
	for _, e := range f {
		if n := len(all) - 1; n >= 0 && all[n].do == e.do && all[n].args == e.args && e.at-all[n].at <= within {
			all[n].targets = slices.Concat(all[n].targets, e.targets)
			continue
		}
		all = append(all, e)
	}
	return all
}

// figure formats a number with at most four significant digits, or as a whole number if it is below ten million.
func figure(v float64) string {
	if math.Abs(v) >= 1000 && math.Abs(v) < 1e7 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}
