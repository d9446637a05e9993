package report

import (
	"slices"
	"strconv"

	"github.com/starling-ml/starling/testnet/results"
)

const sharingNote = "Shared is the fraction of steps whose batch the peers divided among them. Such a batch " +
	"counts as one step, and the wait for its sum as waiting. A run lasts until the end of its job, or its time limit."

// asksToShare reports whether train.batches asks for shared batches in any run of the group.
func (g *group) asksToShare() bool {
	return slices.ContainsFunc(g.series, (*series).asksToShare)
}

func (s *series) asksToShare() bool { return len(s.runs) > 0 && s.runs[0].result.SharedRatio != nil }

// sharedMark follows a figure of the series in an overview. It is empty unless the series asks for shared batches.
func (s *series) sharedMark() string {
	if !s.asksToShare() {
		return ""
	}
	return " (" + percent(median(s.values(shared.metric))) + " shared)"
}

// mostlyShares reports whether most of the series' waits are for sums, of which the logs have no record.
func (s *series) mostlyShares() bool { return s.asksToShare() && median(s.values(shared.metric)) > 0.5 }

// wholeBatches is the table of the reasons why runs that ask for shared batches have taken whole ones.
func (g *group) wholeBatches() Table {
	t := Table{Caption: "Why batches were not shared", Header: []string{"recipe", "reason"}, Wide: true}
	for _, s := range g.finished() {
		var reasons []string
		for _, r := range s.runs {
			if why := r.result.NotShared; why != "" && !slices.Contains(reasons, why) {
				reasons = append(reasons, why)
				t.Rows = append(t.Rows, []string{s.recipe, why})
			}
		}
	}
	return t
}

// sharedField is the column shared_ratio of report.csv. It is empty for a run that does not ask for shared batches.
func sharedField(r *results.Result) string {
	if r.SharedRatio == nil {
		return ""
	}
	return strconv.FormatFloat(*r.SharedRatio, 'g', -1, 64)
}
