package exchange

import "github.com/starling-ml/starling/consensus/protocol"

// budget bounds the time for which turns pause the trainer. It is two token buckets, counted in tasks, so that
// answering cannot keep a peer from asking.
type budget struct {
	asks, answers float64
	burst         float64 // how far answers may be overdrawn, since a straggler sends many asks at once

	unmeasured  int     // tasks since the last MixTook
	time, tasks float64 // decaying sums
}

const (
	// pauseShare is the fraction of a block's time that turns may take.
	pauseShare = 0.02
	// minPause is allowed after any block, however short.
	minPause = protocol.Second / 1000
	// maxPeriod is the number of blocks in which a peer may ask about every fragment, whatever that costs.
	maxPeriod = 64
	// tasksPerExchange counts encoding and applying at one peer, and answering at the other.
	tasksPerExchange = 3
)

func (b *budget) measure(took protocol.Duration) {
	if b.unmeasured > 0 {
		b.time, b.tasks = float64(0.9*b.time)+float64(took), float64(0.9*b.tasks)+float64(b.unmeasured)
		b.unmeasured = 0
	}
}

// refill adds the exchanges that one block pays for.
func (b *budget) refill(block protocol.Duration, fragments int) {
	count := float64(max(fragments, 8))
	rate := count
	if b.time > 0 {
		rate = float64(max(block.Times(pauseShare), minPause)) * b.tasks / b.time / tasksPerExchange
		rate = min(max(rate, count/maxPeriod), count)
	}
	unused := max(b.asks-1, 0)
	b.asks = min(b.asks, 1) + rate
	b.answers, b.burst = min(b.answers+float64(1.25*rate)+float64(2*unused), count), count/2
}

func (b *budget) takeAsk() bool {
	if b.asks < 1 {
		return false
	}
	b.asks--
	return true
}

// takeCheck allows a check for divergence in a turn that has nothing else to do.
func (b *budget) takeCheck() bool { return b.takeAsk() }

// takeAnswer allows an answer. A neighbour that is finishing may overdraw further.
func (b *budget) takeAnswer(final bool) bool {
	if b.answers < -b.burst && (!final || b.answers < -6*b.burst) {
		return false
	}
	b.answers--
	return true
}
