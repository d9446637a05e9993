// Package policy holds the update rules, wait policies and mix sets that several recipes share.
//
// Asynchronous recipes combine [Plain], [NoWait] or [Quorum], and [Latest]. [Lockstep] gives synchronous rounds,
// [Mutual] gives rounds that close without late peers, and [Forecast] chooses a quorum from predicted arrivals.
package policy

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Plain is the update rule that adds each block's update once. Other rules embed it.
type Plain struct{}

// Steps implements engine.UpdateRule.
func (Plain) Steps(m *engine.Machine) int {
	if budget := m.Settings().Budget; budget > 0 {
		return StepsWithin(m, budget)
	}
	return m.Settings().LocalSteps
}

// Apply implements engine.UpdateRule.
func (Plain) Apply(m *engine.Machine, done protocol.Trained) {
	m.Advance(done, 1)
	m.ApplyMomentum()
}

// Receive implements engine.UpdateRule.
func (Plain) Receive(_ *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	switch e, ok := message.(protocol.Estimate); {
	case !ok:
		return protocol.ReasonNotSpoken
	case e.Seq != from.Replica.Seq:
		return protocol.ReasonOldEstimate
	}
	return ""
}

// MaxSteps bounds the local steps of a block with a time budget.
const MaxSteps = 4096

// StepsWithin returns how many local steps fit into d, from 1 to MaxSteps. It is 1 until a step has been measured.
func StepsWithin(m *engine.Machine, d protocol.Duration) int {
	if step := m.Timing().Step; step != 0 {
		return int(min(max(d/step, 1), MaxSteps))
	}
	return 1
}

// A ratio of step times between these bounds counts as 1.
const equalFrom, equalTo = 0.87, 1.15

// Slowness returns this peer's step time over the neighbourhood's median, clamped to [1/limit, limit]. It is 1 if the
// ratio is unknown or close to 1, and with pooled data, where a slow peer gets less work instead.
func Slowness(m *engine.Machine, limit float64) float64 {
	step, median := m.Timing().Step, m.MedianStep()
	if median == 0 || step == 0 || m.Settings().Pooled {
		return 1
	}
	c := min(max(float64(step)/float64(median), 1/limit), limit)
	if c > equalFrom && c < equalTo {
		return 1
	}
	return c
}
