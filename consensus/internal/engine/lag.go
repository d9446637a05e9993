package engine

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
)

// This file implements Policy.BypassLagging. If the peer's own uplink is the bottleneck, all links take about equally
// long. A link that takes much longer than the others is limited at the far end, or its neighbour has paused. Such a
// lagging link gets an estimate whenever it is idle, and neither delays a publish nor counts in Timing.Send.
// The neighbour then trains on old estimates, which Machine.Age takes into account.

// lagFactor is the multiple of the median link's time beyond which a link lags. An uplink that sends one copy after
// another causes up to 2.
const lagFactor = 4

// linkTime measures how long estimates take on one link. Times are scaled to an estimate without a codec, so that
// compressing for a lagging link does not end its lag.
type linkTime struct {
	mean      protocol.Duration // 0: not measured yet
	began     protocol.Time     // of the newest estimate
	scale     float64           // its size without a codec over its size; 0: there is none
	delivered protocol.Time     // when an estimate last arrived, or else when the first one began
	lagging   bool
}

// begin starts timing an estimate of the given size.
func (l *linkTime) begin(now protocol.Time, bytes, denseBytes int) {
	if l.scale == 0 {
		l.delivered = now
	}
	l.began, l.scale = now, float64(denseBytes)/float64(max(bytes, 1))
}

// end records that the newest estimate has arrived.
func (l *linkTime) end(now protocol.Time) {
	l.mean, l.delivered = smooth(l.mean, max(l.elapsed(now), 1)), now
}

func (l *linkTime) elapsed(now protocol.Time) protocol.Duration {
	return protocol.Duration(min(float64(now.Sub(l.began))*l.scale, float64(health.MaxStepTime)))
}

// markLagging decides which links lag. At most half of them do, and none that is faster than a block.
func (m *Machine) markLagging() {
	times := m.timing.scratch[:0]
	for n := range m.Live() {
		if took := m.linkTime(n); took > 0 {
			times = append(times, took)
		}
	}
	m.timing.scratch = times
	if len(times) == 0 {
		return
	}
	slices.Sort(times)
	median := times[(len(times)-1)/2] // before MedianStep reuses the scratch space
	limit := max(lagFactor*median, m.MedianStep()*protocol.Duration(m.policy.LocalSteps))
	for n := range m.Live() {
		n.link.lagging = m.linkTime(n) > limit
	}
}

// linkTime returns the mean time of the link to n, or that of its estimate in flight if that is longer.
func (m *Machine) linkTime(n *Neighbour) protocol.Duration {
	if n.Busy() {
		return max(n.link.mean, n.link.elapsed(m.now))
	}
	return n.link.mean
}
