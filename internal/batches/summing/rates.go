package summing

// This file measures the links. A receiver times the bulk messages that have waited behind another at their sender, so
// that neither the latency nor a backward pass counts.

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// meter times what arrives on one link.
type meter struct {
	last    protocol.Time
	expects bool // the last message has said that another is queued
	sample  sample
	rates   []uint64 // of the last samples
}

type sample struct {
	gaps, bytes    int
	total, longest protocol.Duration // the longest gap may be a pause of either peer
}

const (
	// minGaps is the size of a sample.
	minGaps = 8
	// A new link carries up to maxFillers messages of fillerBytes, so that the first sum has the right code too.
	maxFillers, fillerBytes = 64, 32 << 10
	// unmeasuredRate stands for a link whose first sample has outlasted the leader's patience.
	unmeasuredRate = minGaps * fillerBytes / float64(patience/protocol.Second)
)

// rate returns bytes per second. The sample needs two gaps.
func (s sample) rate() float64 {
	bytes := float64(s.bytes) * float64(s.gaps-1) / float64(s.gaps)
	return bytes * float64(protocol.Second) / float64(max(s.total-s.longest, protocol.Second/1e4))
}

func (m *Machine) timeArrival(l *link, bytes int, more bool) {
	s := &l.meter.sample
	if gap := m.now.Sub(l.meter.last); l.meter.expects {
		s.gaps++
		s.bytes += bytes
		s.total += gap
		s.longest = max(s.longest, gap)
	}
	l.meter.last = m.now
	l.meter.expects = more
	if s.total-s.longest <= patience/2 {
		return
	}
	if len(l.meter.rates) == 0 { // the leader does not wait for the last filler
		m.publishRate(l)
	}
	// The peers need not complete a step on a very slow link. It carries a slice of the gradient and one of the sum.
	perStep := 2 * float64(m.self.Offer.Bytes(m.minBits())) / float64(len(m.group))
	whole := float64(m.fastestStep()) / float64(protocol.Second)
	if s.total-s.longest > patience && whole > 0 && perStep/s.rate() > whole && !m.mustShare() {
		m.giveUp("a link is too slow to carry the gradient of each step")
	}
}

// endSample runs after each round, and after the fillers.
func (m *Machine) endSample(l *link) {
	if l.meter.sample.gaps >= minGaps {
		m.publishRate(l)
		l.meter.sample = sample{}
	}
}

func (m *Machine) dropSamples() {
	for _, l := range m.links {
		l.meter = meter{rates: l.meter.rates}
	}
}

func (m *Machine) publishRate(l *link) {
	l.meter.rates = push(l.meter.rates, uint64(max(l.meter.sample.rate(), 1)), timeWindow)
	var rates []Rate
	for _, from := range m.group {
		if len(from.meter.rates) > 0 {
			rates = append(rates, Rate{From: from.id, Bytes: median(from.meter.rates)})
		}
	}
	m.self.Rates = &rates
}

// fillers returns how many a link needs. They are no longer than an exact slice, and a small gradient needs none.
func (m *Machine) fillers() int {
	if count := m.self.Offer.Coded / (len(m.view.Peers) + 1) / (fillerBytes / 4); count >= maxFillers/4 {
		return min(count, maxFillers)
	}
	return 0
}

func (m *Machine) sendFillers() {
	for _, l := range m.group {
		if l != m.self && !l.filled && m.fillers() > 0 {
			l.filled = true
			l.queue = append(l.queue, slices.Repeat([]Message{Filler{Data: make([]byte, fillerBytes)}}, m.fillers())...)
		}
	}
}

func isFiller(m Message) bool {
	_, is := m.(Filler)
	return is
}

// awaitsRates reports whether the fillers of some peers are under way.
func (m *Machine) awaitsRates(members []*link) bool {
	isUnmeasured := func(l *link) bool { return len(items(l.Rates)) < len(members)-1 }
	return m.fillers() > 0 && slices.ContainsFunc(members, isUnmeasured)
}

// ratesOf returns the bytes per second of a peer's link, or 0. All its streams share that at once.
func (m *Machine) ratesOf(l *link) (up, down float64) {
	total := func(rate func(other *link) float64) (sum float64) {
		known := 0.0
		for _, other := range m.group {
			sum += rate(other)
			known += min(rate(other), 1)
		}
		return sum * float64(len(m.group)-1) / max(known, 1)
	}
	return total(func(to *link) float64 { return to.rateFrom(l) }), total(l.rateFrom)
}

func (l *link) rateFrom(sender *link) float64 {
	for _, r := range items(l.Rates) {
		if r.From == sender.id {
			return float64(r.Bytes)
		}
	}
	return 0
}

// minBits returns the narrowest code that all peers allow.
func (m *Machine) minBits() gradient.Bits {
	bits := gradient.AtLeast(0)
	for _, l := range m.group {
		bits = max(bits, l.minBits())
	}
	return bits
}
