package estimate

import (
	"slices"

	"github.com/starling-ml/starling/topology"
)

// Values of Forecast.Limit.
const (
	limitLinks   = "links"
	limitCopies  = "copies"  // between the script and its agent
	limitLength  = "length"  // of the run, beside its start and its ending
	limitUpdates = "updates" // further peers repeat the work of the others
)

// notable is the least factor on the speed-up for which a limit is named.
const notable = 1.05

// limit returns the cause whose removal would raise the speed-up of a forecast most.
func (j Job) limit(graph *topology.Graph, f Forecast) string {
	const longRun = 1_000_000
	uncopied, longer := j, j
	uncopied.freeCopies = true
	longer.Steps = max(j.Steps, longRun)
	limit, best := limitUpdates, notable*f.Speedup
	for _, without := range []struct {
		limit string
		job   Job
	}{{limitLinks, j.withFreeLinks()}, {limitCopies, uncopied}, {limitLength, longer}} {
		if speedup := without.job.forecastOn(graph).Speedup; speedup > best {
			limit = without.limit
			best = speedup
		}
	}
	return limit
}

func (j Job) withFreeLinks() Job {
	j.Machines = slices.Clone(j.Machines)
	for i := range j.Machines {
		j.Machines[i].Rate = 0
	}
	return j
}

func (j Job) copiedValues() float64 {
	if j.freeCopies {
		return 0
	}
	return float64(j.Params)
}
