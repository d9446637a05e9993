package repurpose

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/starling-ml/starling/testnet/report"
)

// ResultsFile is the name of a Report in the folder of a study.
const ResultsFile = "repurpose.json"

// ReportVersion is the current Report.V.
const ReportVersion = 1

// A Report is a study with its results.
type Report struct {
	V       int      `json:"v"`
	Study   Study    `json:"study"`
	Results []Result `json:"results"`
}

// A measure is a figure of a result, in the unit of the report.
type measure func(Result) float64

func weights(r Result) float64 { return float64(r.Weights) }
func values(r Result) float64  { return float64(r.Values) }
func pruned(r Result) float64  { return 100 * r.Pruned }
func tuned(r Result) float64   { return 100 * r.Tuned }
func drop(r Result) float64    { return 100 * (r.Original - r.Tuned) }
func latency(r Result) float64 { return 1000 * r.Latency }

// arms returns the arms that have results, in their order.
func (r *Report) arms() (arms []Arm) {
	for _, result := range r.Results {
		if !slices.Contains(arms, result.Arm) {
			arms = append(arms, result.Arm)
		}
	}
	return arms
}

func (r *Report) bySeed(a Arm, m measure) (all []float64) {
	for _, result := range r.Results {
		if result.Arm == a {
			all = append(all, m(result))
		}
	}
	return all
}

func (r *Report) mean(a Arm, m measure) (mean float64) {
	all := r.bySeed(a, m)
	for _, v := range all {
		mean += v / float64(len(all))
	}
	return mean
}

func (a Arm) method() string {
	switch {
	case a.Crossing == 1:
		return "unpruned"
	case a.InOrder:
		return "pruning only"
	}
	return "RePurpose"
}

// table returns a header, and the means of each arm.
func (r *Report) table() [][]string {
	rows := [][]string{{"workers", "method", "kept", "weights", "values", "accuracy", "tuned", "worst drop", "latency"}}
	for _, a := range r.arms() {
		cell := func(format string, m measure) string { return fmt.Sprintf(format, r.mean(a, m)) }
		rows = append(rows, []string{
			fmt.Sprint(a.Workers), a.method(), fmt.Sprint(a.Crossing), cell("%.0f", weights), cell("%.0f", values),
			cell("%.2f %%", pruned), cell("%.2f %%", tuned), fmt.Sprintf("%.2f", slices.Max(r.bySeed(a, drop))),
			cell("%.1f ms", latency),
		})
	}
	return rows
}

// WriteTable writes the means of each arm as text.
func (r *Report) WriteTable(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, row := range r.table() {
		fmt.Fprintln(out, strings.Join(row, "\t")+"\t")
	}
	return out.Flush()
}

// curves returns a measure against the traffic for both methods, and the level of the unpruned split.
func (r *Report) curves(unpruned Arm, m measure) (curves []report.Curve) {
	point := func(a Arm) report.Point { return report.Point{X: r.mean(a, values), Y: r.mean(a, m)} }
	full := point(unpruned)
	for _, method := range []string{Arm{}.method(), Arm{InOrder: true}.method()} {
		c := report.Curve{Name: method, Points: []report.Point{full}}
		for _, a := range r.arms() {
			if a.Workers == unpruned.Workers && a.method() == method {
				c.Points = append(c.Points, point(a))
			}
		}
		curves = append(curves, c)
	}
	return append(curves, report.Curve{Name: unpruned.method(), Points: []report.Point{{Y: full.Y}, full}})
}

var plots = []struct {
	name, title, unit string
	measure
}{
	{"pruned", "accuracy before fine-tuning", "accuracy in %", pruned},
	{"tuned", "accuracy after fine-tuning", "accuracy in %", tuned},
	{"latency", "latency of one prediction", "milliseconds", latency},
}

//go:embed report.html
var page string

// Files returns the results, the plots and a page with both.
func (r *Report) Files() ([]report.File, error) {
	results, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return nil, err
	}
	files := []report.File{{Name: ResultsFile, Content: results}}
	type figure struct{ Title, Path string }
	var figures []figure
	for _, a := range slices.DeleteFunc(r.arms(), func(a Arm) bool { return a.Crossing != 1 }) {
		for _, p := range plots {
			f := figure{fmt.Sprintf("%d workers: %s", a.Workers, p.title), fmt.Sprintf("plots/%s-%d.svg", p.name, a.Workers)}
			svg, err := report.Curves(f.Title, "values sent for one prediction", p.unit, r.curves(a, p.measure))
			if err != nil {
				return nil, err
			}
			figures = append(figures, f)
			files = append(files, report.File{Name: f.Path, Content: svg})
		}
	}
	var html bytes.Buffer
	view := map[string]any{"Study": r.Study, "Figures": figures, "Table": r.table()}
	err = template.Must(template.New("").Parse(page)).Execute(&html, view)
	return append(files, report.File{Name: "report.html", Content: html.Bytes()}), err
}
