package main

import (
	"fmt"
	"image/color"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
)

// The cases of speedup.yaml are named RULE-PEERS.
var (
	peerCounts = []int{1, 2, 4, 8, 16}
	rateRules  = []struct{ name, label string }{
		{"linear", "learning rate × peers"}, {"sqrt", "learning rate × √peers"}, {"fixed", "fixed learning rate"},
	}
)

func (g grid) secondsWith(rule string, peers int) float64 {
	return g.median(fmt.Sprintf("%s-%d", rule, peers), "auto", timeToTarget)
}

// speedup is the table of seconds to the target by the number of peers.
func (g grid) speedup() string {
	var b strings.Builder
	b.WriteString("| peers |")
	for _, peers := range peerCounts {
		fmt.Fprintf(&b, " %d |", peers)
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(peerCounts)) + "\n")
	for _, rule := range rateRules {
		fmt.Fprintf(&b, "| %s |", rule.label)
		for _, peers := range peerCounts {
			fmt.Fprintf(&b, " %s |", readable(g.secondsWith(rule.name, peers), "%.1f s"))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// plotSpeedup draws the speed-up over one peer beside the ideal.
func (g grid) plotSpeedup(path string) error {
	p := plot.New()
	p.X.Label.Text, p.Y.Label.Text = "peers", "speed-up over one peer"
	p.Legend.Top, p.Legend.Left, p.Legend.Padding = true, true, 4
	ideal := plotter.NewFunction(func(peers float64) float64 { return peers })
	ideal.Color = color.Gray{0x55}
	p.Add(ideal)
	p.Legend.Add("ideal", ideal)
	var curves []any
	for _, rule := range rateRules {
		var points plotter.XYs
		for _, peers := range peerCounts {
			speedup := g.secondsWith(rule.name, 1) / g.secondsWith(rule.name, peers)
			points = append(points, plotter.XY{X: float64(peers), Y: speedup})
		}
		curves = append(curves, rule.label, points)
	}
	if err := plotutil.AddLinePoints(p, curves...); err != nil {
		return fmt.Errorf("plot %s: %w; run every case of speedup.yaml", path, err)
	}
	var ticks plot.ConstantTicks
	for _, peers := range peerCounts {
		ticks = append(ticks, plot.Tick{Value: float64(peers), Label: strconv.Itoa(peers)})
	}
	p.X.Max += 0.5 // room for the last label
	p.X.Tick.Marker, p.Y.Tick.Marker, p.Y.Max = ticks, ticks, p.X.Max
	return p.Save(460, 300, path)
}
