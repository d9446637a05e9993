package policy

import (
	"cmp"
	"math"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Until is a wait policy that ends when the function returns true or the configured timeout expires.
type Until func(m *engine.Machine) bool

// NoWait ends every wait at once.
var NoWait Until = func(*engine.Machine) bool { return true }

// Begin implements engine.WaitPolicy.
func (Until) Begin(*engine.Machine) {}

// Poll implements engine.WaitPolicy.
func (ready Until) Poll(m *engine.Machine) bool { return ready(m) || m.TimedOut() }

// Deadline implements engine.WaitPolicy.
func (Until) Deadline(m *engine.Machine) protocol.Time { return m.Timeout() }

// QuorumSize returns the number of neighbours to wait for, given the number of live ones.
type QuorumSize func(live int) int

// CountOrHalf is a quorum of count neighbours or, if count is 0, of half of them, rounded up.
func CountOrHalf(count int) QuorumSize {
	return func(live int) int { return cmp.Or(count, (live+1)/2) }
}

// Fraction is a quorum of a fraction of the neighbours, rounded up, and at least one.
func Fraction(f float64) QuorumSize {
	return func(live int) int { return max(1, int(math.Ceil(float64(f*float64(live))-1e-9))) }
}

// Quorum waits until enough neighbours have a fresh estimate, and then for a grace period.
type Quorum struct {
	Size          QuorumSize
	Grace         protocol.Duration
	GraceFraction float64 // of the median block time, added to Grace

	Timeout  func(m *engine.Machine) protocol.Time             // nil: the configured timeout
	Required func(m *engine.Machine, n *engine.Neighbour) bool // neighbours that must be in the quorum; may be nil

	reached protocol.Time // Never: not yet
}

// Begin implements engine.WaitPolicy.
func (q *Quorum) Begin(*engine.Machine) { q.reached = protocol.Never }

// Poll implements engine.WaitPolicy.
func (q *Quorum) Poll(m *engine.Machine) bool {
	fresh, live := m.Count((*engine.Neighbour).Fresh), m.Degree()
	if fresh == live {
		return true
	}
	lacking := q.Required != nil && m.Any(func(n *engine.Neighbour) bool { return !n.Fresh() && q.Required(m, n) })
	if !lacking && fresh >= max(q.Size(live), m.MinInputs()) {
		q.reached = min(q.reached, m.Now())
	}
	return m.Now() >= q.Deadline(m)
}

// Deadline implements engine.WaitPolicy.
func (q *Quorum) Deadline(m *engine.Machine) protocol.Time {
	at := m.Timeout()
	if q.Timeout != nil {
		at = q.Timeout(m)
	}
	if q.reached != protocol.Never {
		at = min(at, q.reached.Add(q.Grace+m.MedianBlock().Times(q.GraceFraction)))
	}
	return at
}
