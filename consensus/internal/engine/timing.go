package engine

import (
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Timing holds the moving averages of the times that a peer measures. Zero means not measured yet.
type Timing struct {
	Step    protocol.Duration // one local step
	Samples int               // blocks averaged in Step, with Policy.SteadyStep
	Send    protocol.Duration // from a publish until its last copy is sent, except on lagging links
	Mix     protocol.Duration // one mix, as the driver reports it

	denseSend protocol.Duration // Send without a codec
	minBlock  protocol.Duration
	median    protocol.Duration // the last result of MedianStep
	slow      bool              // this peer is a straggler
	paused    bool              // the last block was a pause
	drag      drag
	scratch   []protocol.Duration
}

// Smoothing is the weight of a new sample in an exponential moving average.
const Smoothing = 0.2

func smooth(mean, sample protocol.Duration) protocol.Duration {
	if mean == 0 {
		return sample
	}
	return mean + (sample - mean).Times(Smoothing)
}

func (t *Timing) recordBlock(took protocol.Duration, steps int, steady bool) {
	if steps <= 0 || took <= 0 {
		return
	}
	step := took / protocol.Duration(steps)
	if !steady {
		t.Step = smooth(t.Step, step)
		return
	}
	estimate := health.StepTime{Mean: t.Step, Samples: t.Samples}
	estimate.Add(step)
	t.Step, t.Samples = estimate.Mean, estimate.Samples
}

// Timing returns this peer's measured times.
func (m *Machine) Timing() Timing { return m.timing }

// MedianStep returns the upper median of the known step times of this peer and its live neighbours, or 0.
func (m *Machine) MedianStep() protocol.Duration {
	all := append(m.timing.scratch[:0], m.timing.Step)
	for n := range m.Live() {
		all = append(all, n.StepTime)
	}
	m.timing.scratch = all
	m.timing.median = health.MedianStep(all, m.timing.median)
	return m.timing.median
}

// AverageStep returns the time in which the average of the neighbourhood advances by one step, or 0 if it is unknown.
func (m *Machine) AverageStep() protocol.Duration {
	return m.undelayedStep().Times(m.timing.drag.slowdown())
}

// undelayedStep is AverageStep on fast links. Slow peers hold the average back, unless the recipe makes up for that.
func (m *Machine) undelayedStep() protocol.Duration {
	if m.policy.MedianPace || m.policy.Normalise || m.timing.Step == 0 {
		return m.MedianStep()
	}
	peers, rate := 1.0, 1/float64(m.timing.Step)
	for n := range m.Live() {
		if n.StepTime > 0 {
			peers, rate = peers+1, rate+1/float64(n.StepTime)
		}
	}
	return protocol.Duration(peers / rate)
}

// MedianBlock returns the typical duration of a block in the neighbourhood, or 0 if it is unknown.
func (m *Machine) MedianBlock() protocol.Duration {
	median := m.MedianStep()
	switch {
	case median == 0:
		return 0
	case m.policy.Budget > 0:
		return max(m.policy.Budget, median)
	}
	return max(median*protocol.Duration(m.policy.LocalSteps), m.timing.minBlock)
}

// SetMinBlock sets a lower bound for MedianBlock, for rules that lengthen their blocks on slow links.
func (m *Machine) SetMinBlock(d protocol.Duration) { m.timing.minBlock = d }

// Age returns the time since the replica of n arrived. If the link to n lags, it is at least the time since n
// received an estimate: a replica that lacks this peer's recent progress would otherwise pull this peer back.
func (m *Machine) Age(n *Neighbour) protocol.Duration {
	if n.link.lagging {
		return m.now.Sub(min(n.Arrived, n.link.delivered))
	}
	return m.now.Sub(n.Arrived)
}

// WaitStart returns when the current wait began.
func (m *Machine) WaitStart() protocol.Time { return m.round.waitStart }

// TimeoutFrom returns when the configured timeout expires for a wait that begins at start, or Never.
func (m *Machine) TimeoutFrom(start protocol.Time) protocol.Time {
	limit := m.policy.Timeout
	if m.policy.TimeoutFactor > 0 {
		limit = Shorter(limit, m.MedianBlock().Times(m.policy.TimeoutFactor))
	}
	if limit <= 0 {
		return protocol.Never
	}
	return start.Add(limit)
}

// Timeout returns when the configured timeout expires for the current wait, or Never.
func (m *Machine) Timeout() protocol.Time { return m.TimeoutFrom(m.round.waitStart) }

// TimedOut reports whether the current wait has reached Timeout.
func (m *Machine) TimedOut() bool { return m.now >= m.Timeout() }

// Shorter returns the shorter of two durations, of which 0 means unknown.
func Shorter(a, b protocol.Duration) protocol.Duration {
	if a == 0 || (b > 0 && b < a) {
		return b
	}
	return a
}

// updateStragglers emits Straggling for this peer and for each neighbour whose status has changed.
func (m *Machine) updateStragglers() {
	median := m.MedianStep()
	update := func(name protocol.Peer, step protocol.Duration, slow *bool) {
		if e, changed := health.CheckStraggler(name, step, median, slow); changed {
			m.Emit(e)
		}
	}
	update(m.Self(), m.timing.Step, &m.timing.slow)
	for n := range m.Live() {
		update(n.Name, n.StepTime, &n.Slow)
	}
}
