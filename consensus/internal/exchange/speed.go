package exchange

import (
	"math"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
)

// speed measures the rate of a link while messages with data wait for it.
type speed struct {
	since       protocol.Time // from when the oldest of them has had the link, plus the round trip
	bytes, time float64       // decaying sums
}

// speedWindow is the number of messages over which the rate is averaged.
const speedWindow = 64

// record adds a message that has arrived.
func (s *speed) record(now protocol.Time, bytes int) {
	const keep = 1 - 1.0/speedWindow
	s.bytes, s.time = float64(keep*s.bytes)+float64(bytes), float64(keep*s.time)+float64(max(now.Sub(s.since), 0))
	s.since = now
}

// rate returns bytes per second. It is infinite until a message has taken any time.
func (s *speed) rate() float64 {
	if s.time == 0 {
		return math.Inf(1)
	}
	return s.bytes * float64(protocol.Second) / s.time
}

// compacts reports whether asks and answers to n are compact. A compact exchange leaves more of the difference, so it
// pays only if the link limits how often the peers exchange.
func (m *Machine) compacts(n *neighbour) bool {
	const bytesPerValue = 0.5
	rate := n.speed.rate()
	transmit := protocol.Second.Times(bytesPerValue * float64(m.layout.Params) / max(rate, 1))
	return n.compact && rate < fragment.FastRate && transmit > m.blockTime()/4
}

// CopyTime returns the seconds in which the model would reach all neighbours in float32, as far as that is known.
func (m *Machine) CopyTime() (seconds float64) {
	for _, n := range m.neighbours {
		seconds = max(seconds, 4*float64(m.layout.Params)/n.speed.rate())
	}
	return seconds
}
