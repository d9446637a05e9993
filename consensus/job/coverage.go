package job

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

const (
	// usefulShare is the share of the peers' steps that trains new samples. Two peers may choose the same part.
	usefulShare = 0.95
	// coverageSlack is the number of steps in which the peers train the last parts, which most of them choose at once.
	coverageSlack = 4
)

// Coverage returns the parts of this peer's training set that no peer is known to have trained.
func (j *Job) Coverage() protocol.Coverage { return j.coverage }

// recordCoverage adds what this peer's trainer has reported.
func (j *Job) recordCoverage(own protocol.Coverage) {
	if own.Samples == 0 {
		return
	}
	j.coverage = own.With(j.coverage)
	for _, n := range j.neighbours {
		j.coverage = j.coverage.With(n.report.Coverage)
	}
}

// dataDiffer reports whether a neighbour has another training set, or the same in another order.
func (j *Job) dataDiffer() bool {
	return slices.ContainsFunc(j.neighbours, func(n *neighbour) bool {
		return n.report.Coverage.Samples > 0 && !n.report.Coverage.SameData(j.coverage)
	})
}

// coveringGain returns the highest gain at which the peers train the missing samples before the run ends, or 0 for no
// bound. There is none if the script itself reads only some of its samples.
func (j *Job) coveringGain() float64 {
	total := float64(j.Total())
	readsAll := j.course.Pass > 0 && j.course.Pass <= total
	if !readsAll || j.coverage.Missing == "" || j.Shares() {
		return 0
	}
	hasSameData := func(n *neighbour) bool { return n.report.Coverage.SameData(j.coverage) && j.averages(n) }
	speed := usefulShare * j.combinedSpeed(1, hasSameData)
	needed := j.coverage.MissingShare()*j.course.Pass/speed + float64(coverageSlack*j.stride())
	return max((total-j.position)/needed, 1)
}
