package engine

import "github.com/starling-ml/starling/consensus/protocol"

// drag measures how much slow links hold the average back. A mix that gives weight w to an estimate from time d ago
// undoes the progress that the average makes in w d.
type drag struct {
	// transit is the mean age of this peer's estimates when they have been sent, and stands for the neighbours' too.
	// Unlike Timing.Send, it is also measured while newer estimates replace the queued ones.
	transit protocol.Duration
	lastMix protocol.Time // 0: there was none
	// Both sums cover the recent mixes and decay alike.
	elapsed, undone protocol.Duration
}

// recordTransit records that estimate seq has been sent to n. Each newer estimate for n counts as one block.
func (m *Machine) recordTransit(n *Neighbour, seq uint64) {
	steps := float64(n.queued-seq) * float64(m.uplink.last.Work)
	age := m.now.Sub(n.link.began) + m.timing.Step.Times(steps)
	m.timing.drag.transit = smooth(m.timing.drag.transit, age)
}

// advance begins a mix.
func (d *drag) advance(now protocol.Time) {
	if d.lastMix > 0 {
		d.elapsed = d.elapsed.Times(1-Smoothing) + now.Sub(d.lastMix)
	}
	d.undone = d.undone.Times(1 - Smoothing)
	d.lastMix = now
}

// add records a replica in the current mix. An age beyond the transit is due to the neighbour's steps, not to the link.
func (d *drag) add(replica protocol.Source) {
	if replica.Staleness == 0 { // both peers have taken the same number of blocks
		return
	}
	delay := d.transit + min(replica.Age, d.transit)
	d.undone += delay.Times(float64(replica.Weight))
}

// slowdown returns the factor on the time in which the average advances by a step. It is at least 1.
func (d *drag) slowdown() float64 {
	if d.elapsed == 0 {
		return 1
	}
	return 1 + float64(d.undone)/float64(d.elapsed)
}
