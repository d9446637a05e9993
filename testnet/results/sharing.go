package results

// This file measures shared batches, and says why a run that asks for them has taken whole ones.

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/internal/batches/summing"
)

// sharedRatio is the name of Result.SharedRatio as a metric.
const sharedRatio = "shared_ratio"

// nearlyAll is the ratio of shared steps from which the others need no explanation.
const nearlyAll = 0.95

// wholeSteps returns the steps that a peer took by itself. An agent counts a shared step a moment before its block.
func (s Sums) wholeSteps() uint64 { return s.Steps - min(s.Sharing.Steps, s.Steps) }

// batches returns the number of batches that were trained. Every peer takes a shared step, but trains only a portion.
func (s Sums) batches() uint64 { return s.wholeSteps() + uint64(math.Round(s.Sharing.Batches)) }

// fillSharing completes a result whose plan asks for shared batches. A reason that it already has comes first.
func (s Sums) fillSharing(r *Result) {
	if r.SharedRatio == nil || s.Steps == 0 {
		return
	}
	r.SharedRatio = new(float64(s.Sharing.Divided) / float64(s.wholeSteps()+s.Sharing.Steps))
	if *r.SharedRatio < nearlyAll {
		r.NotShared = cmp.Or(r.NotShared, s.obstacle(r))
	}
}

// obstacle returns the peers' reason for whole batches, in the terms of a manifest.
func (s Sums) obstacle(r *Result) string {
	isBuiltIn := r.Script == nil
	switch why := s.Sharing.Obstacle; {
	case why == summing.OtherData && isBuiltIn:
		return "the peers have different data; set peers.defaults.data.partition: all"
	case why != "":
		return why
	case isBuiltIn:
		return "the model cannot divide its batch; use train.task.batch above 1, without train.estimator or train.tune"
	}
	return "the script cannot divide its batch; see the loops in docs/reference/BATCHES.md"
}

// sharedRatio returns 0 for a run that does not ask for shared batches.
func (r *Result) sharedRatio() float64 { return *cmp.Or(r.SharedRatio, new(0.0)) }

// sharedField returns the CSV field, which is empty for such a run.
func (r *Result) sharedField() string {
	if r.SharedRatio == nil {
		return ""
	}
	return strconv.FormatFloat(*r.SharedRatio, 'g', -1, 64)
}

func (s *Summary) asksToShare() bool {
	return slices.ContainsFunc(s.Runs, func(r Result) bool { return r.SharedRatio != nil })
}

// sharedCell formats the median ratio of runs that differ only in the seed.
func (s *Summary) sharedCell(group []int) string {
	if s.Runs[group[0]].SharedRatio == nil {
		return "-"
	}
	return fmt.Sprintf("%.0f %%", 100*Median(s.Runs, group, sharedRatio))
}

// sharingAdvice lists each reason for whole batches, and the runs that had it.
func (s *Summary) sharingAdvice() string {
	var reasons []string
	labels := map[string][]string{}
	for i := range s.Runs {
		why, label := s.Runs[i].NotShared, s.Runs[i].label()
		if why == "" || slices.Contains(labels[why], label) {
			continue
		}
		if labels[why] == nil {
			reasons = append(reasons, why)
		}
		labels[why] = append(labels[why], label)
	}
	var text strings.Builder
	for _, why := range reasons {
		fmt.Fprintf(&text, "\nsharing  some or all batches were not shared in\n           %s\n         %s\n",
			strings.Join(labels[why], "\n           "), why)
	}
	return text.String()
}
