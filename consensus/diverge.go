package consensus

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/vec"
)

// tries is how many blocks in a row may diverge before a peer gives up, and sound how many good ones make them
// forgotten.
const (
	tries = 3
	sound = 100
)

// trouble is what went wrong lately.
type trouble struct {
	failures int
	since    int // good blocks
}

// unsound tells what is wrong with the end of a block, or "", and the worst parameter, or -1.
func (m *Machine) unsound(loss float32, x []float32) (what string, at int) {
	finite := loss-loss == 0
	if finite && vec.Within(x, m.most()) {
		return "", -1
	}
	reason, peak := diagnose(x)
	at = slices.IndexFunc(x, func(v float32) bool { return v != v || max(v, -v) == peak })
	switch {
	case reason == NotFinite:
		return "a parameter is not finite", at
	case !finite:
		return fmt.Sprintf("loss is %v", loss), -1
	}
	return fmt.Sprintf("a parameter grew from %.3g to %.3g", m.size, peak), at
}

// survives takes the result of a block into the estimate, unless nobody could build on it: then the peer goes back,
// publishes nothing, and trains the block again. It gives up when that does not help.
func (m *Machine) survives(done Trained) bool {
	what, at := m.unsound(done.Loss, done.Params)
	if what == "" {
		m.rule.apply(m, done)
		if &m.x[0] != &done.Params[0] { // momentum, corrections and pieces may have blown it up
			what, at = m.unsound(0, m.x)
		}
	}
	if what == "" {
		m.gauge(m.x)
		m.noteUpdate(done)
		if m.trouble.since++; m.trouble.since >= sound {
			m.trouble = trouble{}
		}
		return true
	}
	m.trouble = trouble{failures: m.trouble.failures + 1}
	m.steps -= uint64(done.Steps)
	m.emit(Lost{Round: m.round, Steps: done.Steps, Reason: ReasonDiverged})
	m.emit(Diverged{Steps: m.steps + uint64(done.Steps), What: what, At: at, Tries: tries - m.trouble.failures})
	if m.trouble.failures == tries {
		m.phase = gone
		return false
	}
	m.goBack()
	m.begin()
	return false
}

// goBack moves the estimate to the neighbours' average, or to where the block began: alone, and where sums over all
// peers must not change. A newcomer that one peer alone has told where to begin begins with what it had before.
func (m *Machine) goBack() {
	if m.guide.alone {
		m.leaveGuide(m.config.Params)
		return
	}
	m.x = m.block.snapshot
	if m.conserves {
		return
	}
	if inputs := m.replicas(); len(inputs) > 0 {
		m.x = m.average(inputs)
	}
}
