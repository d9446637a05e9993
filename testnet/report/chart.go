package report

import (
	"bytes"
	"image/color"
	"math"
	"slices"
	"sort"
	"unicode"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgsvg"

	"github.com/starling-ml/starling/internal/elide"
)

// chart is a plot with a legend or a colour scale below it, where they cannot cover the data.
type chart struct {
	*plot.Plot
	legend []entry
	scale  float64 // the value of the darkest colour; 0 if no scale is drawn
}

// entry is one curve in a legend.
type entry struct {
	name  string
	style draw.LineStyle
	x     vg.Length // from the left
	row   int       // from the top
}

// size is that of a chart on paper, without its legend.
type size struct{ width, height vg.Length }

// Lengths in points.
const (
	margin      = 6
	rowHeight   = 14
	sampleWidth = 22 // of the line in a legend entry
)

const resolution = 192 // dots per inch

var (
	wide   = size{5.4 * vg.Inch, 3.4 * vg.Inch}
	square = size{4.2 * vg.Inch, 4.2 * vg.Inch}
)

// layout places the entries of the legend in rows, and returns them with the height that they or the scale need.
func (s size) layout(p *chart) ([]entry, vg.Length) {
	if p.scale > 0 {
		return nil, rowHeight + margin
	}
	if len(p.legend) == 0 {
		return nil, 0
	}
	entries, style, room := slices.Clone(p.legend), p.Legend.TextStyle, s.width-4*margin
	x, row := vg.Length(0), 0
	for i := range entries {
		e := &entries[i]
		e.name = fit(style, e.name, room-sampleWidth-margin)
		width := sampleWidth + margin + textWidth(style, e.name)
		if x > 0 && x+width > room {
			x, row = 0, row+1
		}
		e.x, e.row = x, row
		x += width + 2*margin
	}
	return entries, vg.Length(row+1)*rowHeight + margin
}

// draw draws a chart, with a margin that its last label needs.
func (s size) draw(p *chart, to vg.CanvasSizer) {
	c := draw.New(to)
	c.SetColor(color.White)
	c.Fill(c.Path())
	entries, below := s.layout(p)
	fitted := *p.Plot
	fitted.Title.Text = fit(p.Title.TextStyle, p.Title.Text, 0.82*s.width) // a wider font extends to the right only
	// Package plot reserves room for the label of y at the arithmetic mean of the range, which squeezes a logarithmic
	// axis. Draw the label here instead.
	fitted.Y.Label.Text = ""
	area, label := draw.Crop(c, margin+rowHeight+2, -2*margin, margin+below, -margin), p.Y.Label.TextStyle
	fitted.Draw(area)
	label.Rotation, label.YAlign = math.Pi/2, draw.YTop
	c.FillText(label, vg.Point{X: margin, Y: area.Center().Y}, p.Y.Label.Text)
	style := p.Legend.TextStyle
	style.XAlign, style.YAlign = draw.XLeft, draw.YBottom
	for _, e := range entries {
		x, y := 2*margin+e.x, below-vg.Length(e.row+1)*rowHeight
		c.StrokeLine2(e.style, x, y+rowHeight/2-1, x+sampleWidth, y+rowHeight/2-1)
		c.FillText(style, vg.Point{X: x + sampleWidth + margin, Y: y}, e.name)
	}
	if p.scale > 0 {
		s.drawScale(c, style, p.scale)
	}
}

// drawScale draws the colours of a heat map from 0 to top.
func (s size) drawScale(c draw.Canvas, style draw.TextStyle, top float64) {
	const steps = 10
	palette, width, left := shades{}.Colors(), s.width/2/(steps+1), s.width/4
	c.FillText(style, vg.Point{X: left - 2*margin, Y: margin}, "0")
	c.FillText(style, vg.Point{X: 3*left + margin, Y: margin}, figure(top))
	for i := range steps + 1 {
		corner := vg.Point{X: left + vg.Length(i)*width, Y: margin + 1}
		c.SetColor(palette[i*(len(palette)-1)/steps])
		c.Fill(vg.Rectangle{Min: corner, Max: corner.Add(vg.Point{X: width, Y: rowHeight - 4})}.Path())
	}
}

// svg returns a chart as SVG.
func (s size) svg(p *chart) ([]byte, error) {
	_, below := s.layout(p)
	to := vgsvg.New(s.width, s.height+below)
	s.draw(p, to)
	var text bytes.Buffer
	_, err := to.WriteTo(&text)
	return plainFonts(text.Bytes()), err
}

// png returns a chart as PNG.
func (s size) png(p *chart) ([]byte, error) {
	_, below := s.layout(p)
	to := vgimg.NewWith(vgimg.UseWH(s.width, s.height+below), vgimg.UseDPI(resolution))
	s.draw(p, to)
	var image bytes.Buffer
	_, err := vgimg.PngCanvas{Canvas: to}.WriteTo(&image)
	return image.Bytes(), err
}

// plainFonts names fonts of the same widths for systems without Liberation.
func plainFonts(svg []byte) []byte {
	return bytes.ReplaceAll(svg, []byte("font-family:Liberation Sans;"),
		[]byte("font-family:Liberation Sans,Arimo,Arial,Helvetica,sans-serif;"))
}

// textWidth is the room that a text needs. It allows for a viewer that substitutes a wider font, such as DejaVu Sans.
func textWidth(style draw.TextStyle, text string) vg.Length { return 1.15 * style.Width(text) }

// fit shortens a text to one line of the given width.
func fit(style draw.TextStyle, text string, width vg.Length) string {
	letters := printable(text)
	if textWidth(style, string(letters)) <= width {
		return string(letters)
	}
	kept := sort.Search(len(letters), func(n int) bool { return textWidth(style, elide.Middle(letters, n+1)) > width })
	return elide.Middle(letters, kept)
}

// printable replaces control characters, which XML forbids, with spaces.
func printable(text string) []rune {
	letters := []rune(text)
	for i, r := range letters {
		if unicode.IsControl(r) {
			letters[i] = ' '
		}
	}
	return letters
}
