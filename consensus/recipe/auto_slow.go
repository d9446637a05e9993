package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// slowReports makes up for the age of what a much slower neighbour reports. Its loss is that of a model which may be
// hundreds of steps old, and would pass for skew. Its step time is unknown for as long. Only a run with a clock records
// them, so that other runs keep their results.
type slowReports struct {
	since protocol.Time // when this peer had a loss, and heard of the neighbour; 0: not yet
	steps uint64        // in the neighbour's latest estimate

	// These are moving averages of this peer's loss.
	atBlock float64 // when the neighbour's current block began; 0: that was before since
	atLoss  float64 // when the block began whose loss it reports
	delayed float64 // atLoss, averaged like the neighbour's loss
}

func reportsOf(n *engine.Neighbour) *slowReports { return &engine.PerLink[autoLink](n).reports }

// record is called for each estimate of n, with this peer's loss.
func (r *slowReports) record(m *engine.Machine, n *engine.Neighbour, own float64) {
	if r.since == 0 && m.Timing().Step > 0 {
		r.since = m.Now()
		r.steps = n.Replica.Steps
	}
	if n.Replica.Steps != r.steps {
		r.steps = n.Replica.Steps
		r.atLoss, r.atBlock = r.atBlock, own
	}
	if r.since > 0 && r.atLoss == 0 { // both averages must cover the same reports
		*lossOf(n) = 0
	}
	r.delayed = smoothLoss(r.delayed, float32(r.atLoss))
}

// currentLoss returns the loss of n, lowered by the factor by which this peer's has fallen since it was measured. It is
// 0 if that was before this peer had a loss.
func currentLoss(n *engine.Neighbour, own float64) float64 {
	switch r := reportsOf(n); {
	case r.since > 0 && r.delayed == 0:
		return 0
	case own > 0 && r.delayed > own:
		return *lossOf(n) * own / r.delayed
	}
	return *lossOf(n)
}

// slownessOfNeighbour is slownessOf for n. A step that n has not timed yet has lasted since this peer heard of it.
func slownessOfNeighbour(m *engine.Machine, n *engine.Neighbour, reference float64) float64 {
	slowness := slownessOf(m, n.StepTime, reference)
	if since := reportsOf(n).since; n.StepTime == 0 && since > 0 && reference > 0 {
		return max(slowness, float64(m.Now().Sub(since))/reference)
	}
	return slowness
}
