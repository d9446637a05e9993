package report

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/internal/spreadsheet"
	"github.com/starling-ml/starling/testnet/results"
)

// csv is the table of all runs. Its columns are the same for every report: swept values, tuned values,
// recalls and the figures of a script are KEY=VALUE, with ; between them.
func (r *Report) csv() []byte {
	header := []string{
		"folder", "name", "version", "commit", "config_hash", "recipe", "seed", "runtime", "sweep", "tuned", "peers",
	}
	header = append(header, results.FirstMetrics()...)
	header = append(header, "recall", "model_hash", "overloaded", "orders")
	text := []byte(spreadsheet.Line(slices.Concat(header, results.LaterMetrics(), []string{"figures", shared.metric})...))
	for _, one := range r.runs() {
		text = append(text, spreadsheet.Line(one.row()...)...)
	}
	return text
}

// runs returns the runs of the report in order.
func (r *Report) runs() []*run {
	var all []*run
	for _, b := range r.builds {
		for _, g := range b.groups {
			for _, s := range g.series {
				all = append(all, s.runs...)
			}
		}
	}
	return all
}

func (r *run) row() []string {
	meta, result := r.job.Meta, &r.result
	row := []string{
		r.job.name, meta.Name, meta.Version, meta.Commit, meta.ConfigHash, result.Recipe,
		strconv.FormatUint(result.Seed, 10), result.Runtime, pairs(result.Sweep), pairs(result.Tuned),
		strconv.Itoa(result.Peers),
	}
	for _, name := range results.FirstMetrics() {
		value, _ := result.Metric(name)
		text := strconv.FormatFloat(value, 'g', -1, 64)
		if math.IsInf(value, 0) || math.IsNaN(value) {
			text = "" // a target that was not reached, or a loss that is not finite
		}
		row = append(row, text)
	}
	recall := map[string]string{}
	for class, value := range result.Recall {
		recall[class] = strconv.FormatFloat(value, 'g', -1, 64)
	}
	row = append(row, pairs(recall), result.ModelHash, strconv.FormatBool(result.Overloaded), strconv.Itoa(result.Orders))
	return append(append(row, results.LaterFields(result)...), figuresField(result.Script), sharedField(result))
}

func pairs(of map[string]string) string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(of)) {
		parts = append(parts, key+"="+of[key])
	}
	return strings.Join(parts, ";")
}
