package exchange

import "github.com/starling-ml/starling/consensus/protocol"

// budget bounds the time for which turns pause the trainer. It is two token buckets, counted in exchanges, so that
// answering cannot keep a peer from asking.
type budget struct {
	asks, answers float64
	burst         float64 // how far answers may be overdrawn

	unmeasured  int     // tasks since the last MixTook
	time, tasks float64 // decaying sums
}

const (
	// pauseShare is the fraction of a block's time that turns may take. It is lower if other tasks run during the block,
	// because they also slow the trainer a little.
	pauseShare, overlappedShare = 0.025, 0.02
	// If that share would stretch an exchange of the model beyond wantedPeriod blocks, turns may take as much as more
	// exchanges add to the run's gain, up to maxShare.
	wantedPeriod, maxShare = 6, 0.1
	// minPause is allowed after any block, however short.
	minPause = protocol.Second / 1000
	// maxPeriod is the number of blocks in which a peer may ask about every fragment, whatever that costs.
	maxPeriod = 64
	// tasksPerExchange counts encoding and applying at one peer, and answering at the other.
	tasksPerExchange = 3
)

func (b *budget) measure(took protocol.Duration) {
	if b.unmeasured > 0 {
		if b.time > 0 { // a turn in which the process was suspended says nothing about the next
			took = min(took, max(minPause, protocol.Duration(maxOutlier*b.time/b.tasks*float64(b.unmeasured))))
		}
		b.time, b.tasks = float64(0.9*b.time)+float64(took), float64(0.9*b.tasks)+float64(b.unmeasured)
		b.unmeasured = 0
	}
}

// allowedPause returns the time that the turn after a block may take.
func (m *Machine) allowedPause() protocol.Duration {
	share, b := pauseShare, &m.budget
	if m.overlaps() {
		share = overlappedShare
	}
	wanted := 0.0
	if b.tasks > 0 { // the peer asks in half of its exchanges
		wanted = b.time / b.tasks * tasksPerExchange * float64(m.layout.Count) / 2 / wantedPeriod
	}
	paid := min(protocol.Duration(wanted), m.blockTime().Times(min(m.worth, maxShare)))
	return max(m.blockTime().Times(share), paid)
}

// refill adds the exchanges that one pause pays for.
func (b *budget) refill(pause protocol.Duration, fragments, slots int) {
	rate := float64(slots)
	if b.time > 0 {
		affordable := float64(max(pause, minPause)) * b.tasks / b.time / tasksPerExchange
		rate = min(max(affordable, float64(fragments)/maxPeriod), rate)
	}
	unused := max(b.asks-float64(4*rate)-1, 0)
	b.asks += rate - unused
	b.answers, b.burst = min(b.answers+float64(1.25*rate)+float64(2*unused), float64(slots)), float64(3*fragments)
}

func (b *budget) takeAsk() bool {
	if b.asks < 1 {
		return false
	}
	b.asks--
	return true
}

// takeAnswer allows an answer. For a neighbour's final average, the bucket may be overdrawn.
func (b *budget) takeAnswer(final bool) bool {
	if b.answers < 1 && (!final || b.answers < -b.burst) {
		return false
	}
	b.answers--
	return true
}
