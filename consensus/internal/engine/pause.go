package engine

import (
	"iter"

	"github.com/starling-ml/starling/consensus/protocol"
)

// A script pauses when it evaluates, saves, or collects rollouts between bursts of steps. Its estimate then stands
// still, and would hold the average back. So its neighbours leave it out, and it continues from their estimates.

// Pauser is implemented by a MixSet of replicas that treats pauses in that way.
type Pauser interface {
	// PauseAfter returns the multiple of a peer's usual block time beyond which its block is a pause.
	PauseAfter() float64
}

// pauseAfter returns the policy's Pauser.PauseAfter, or 0. A peer must not discard a conserved sum, and a robust rule
// needs all its inputs.
func pauseAfter(p Policy) float64 {
	mix, pauses := p.Mix.(Pauser)
	if _, conserves := p.Rule.(Conserver); !pauses || conserves || p.Robust != "" {
		return 0
	}
	return mix.PauseAfter()
}

// rhythm follows the arrivals of a neighbour's estimates that have new steps.
type rhythm struct {
	last     protocol.Time
	seq      uint64            // of that estimate
	usual    protocol.Duration // between two, without single pauses; 0: not measured
	paused   bool              // the latest interval was a pause
	sinceOwn int               // arrivals since this peer's block began
}

// recordProgress is called when e replaces the replica of n.
func (m *Machine) recordProgress(n *Neighbour, e protocol.Estimate) {
	r := &n.rhythm
	if e.Steps == n.Replica.Steps && r.last > 0 {
		return
	}
	paused := m.Paused(n)
	if r.last > 0 && (!paused || r.paused) {
		r.usual = smooth(r.usual, m.now.Sub(r.last))
	}
	r.last, r.seq, r.paused, r.sinceOwn = m.now, e.Seq, paused, r.sinceOwn+1
}

// Paused reports whether n has gone without a step for much longer than usual.
func (m *Machine) Paused(n *Neighbour) bool {
	r := &n.rhythm
	// With a clock its step time suffices, since it may hang before a second estimate. Other runs keep their results.
	timed := r.usual > 0 || r.last > 0 && n.StepTime > 0 && n.Replica.Position > 0
	return m.pauseAfter > 0 && timed && float64(m.now.Sub(r.last)) > m.pauseAfter*float64(max(r.usual, n.StepTime))
}

// spent reports whether n has paused, and this peer has mixed its last steps.
func (m *Machine) spent(n *Neighbour) bool { return n.Used >= n.rhythm.seq && m.Paused(n) }

// Active iterates over the live neighbours that have not paused.
func (m *Machine) Active() iter.Seq[*Neighbour] {
	return func(yield func(*Neighbour) bool) {
		for n := range m.Live() {
			if !m.Paused(n) && !yield(n) {
				return
			}
		}
	}
}

// overdue reports whether the block in flight is a pause.
func (m *Machine) overdue() bool {
	usual := float64(m.timing.Step) * float64(m.block.Requested)
	return m.pauseAfter > 0 && usual > 0 && float64(m.now.Sub(m.block.Began)) > m.pauseAfter*usual
}

// endPause is called at the end of a block, and reports whether that was a single pause, whose duration says nothing
// about the peer's speed. A second one in a row means that the peer has become slower.
func (m *Machine) endPause() (single bool) {
	paused := m.overdue()
	single, m.timing.paused = paused && !m.timing.paused, paused
	if !single {
		return false
	}
	var ahead []Point
	for n := range m.Active() {
		trainedOn := float64(n.rhythm.sinceOwn) >= m.pauseAfter && n.Replica.Params != nil
		if trainedOn && n.Replica.Position >= m.Position() {
			ahead = append(ahead, PointOf(&n.Replica))
		}
	}
	if len(ahead) > 0 {
		m.MoveTo(m.meanOf(ahead))
	}
	return true
}
