package observe

import "github.com/starling-ml/starling/consensus"

// warnEvery is the shortest interval between two log lines for the same warning.
const warnEvery = 30 * consensus.Second

type warning struct {
	last  consensus.Time
	count int
}

// Warn records a warning, and logs it at most every 30 s for each ID. It reports whether it logged the warning, so that
// a text log can use the same rate limit.
func (m *Meter) Warn(now consensus.Time, id, text string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	w, known := m.warnings[id]
	if !known {
		w = &warning{}
		m.warnings[id] = w
	}
	w.count++
	if known && consensus.Duration(now-w.last) < warnEvery {
		m.state.warn(Warn{ID: id, Text: text})
		return false
	}
	m.tick(now)
	m.emit(now, Warn{ID: id, Text: text, Count: w.count})
	w.last, w.count = now, 0
	return true
}

// ClearWarning removes a warning from the state, because its condition has ended.
func (m *Meter) ClearWarning(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.clearWarning(id)
}
