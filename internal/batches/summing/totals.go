package summing

import (
	"cmp"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Totals says how much a peer has shared. Testnets add up those of all peers.
type Totals struct {
	Steps   uint64            `json:"steps"`     // that it has taken with a sum, or with the state of another peer
	Divided uint64            `json:"divided"`   // those of them in which several peers had a portion
	Batches float64           `json:"batches"`   // its portions of them
	Waited  protocol.Duration `json:"waited_ns"` // for the gradients of others, and for the exchange
	// Obstacle is the reason for the last step that was not divided. It is empty if all were.
	Obstacle string `json:"obstacle,omitempty"`
}

// Plus returns the sum of two totals, with the obstacle of the second if that has one.
func (t Totals) Plus(later Totals) Totals {
	return Totals{
		Steps: t.Steps + later.Steps, Divided: t.Divided + later.Divided, Batches: t.Batches + later.Batches,
		Waited: t.Waited + later.Waited, Obstacle: cmp.Or(later.Obstacle, t.Obstacle),
	}
}

// Since returns what a machine has added to its earlier totals.
func (t Totals) Since(earlier Totals) Totals {
	t.Steps -= earlier.Steps
	t.Divided -= earlier.Divided
	t.Batches -= earlier.Batches
	t.Waited -= earlier.Waited
	if t.Obstacle == earlier.Obstacle {
		t.Obstacle = ""
	}
	return t
}

// Totals returns the totals since New.
func (m *Machine) Totals() Totals {
	t, u := m.totals, m.trainer.usage
	t.Batches = u.Batches
	t.Waited = u.Waiting + u.Exchanging
	return t
}

// countInstruction follows every instruction.
func (m *Machine) countInstruction(a Action) {
	switch t := &m.totals; {
	case a == Apply && m.division.Peers == 1:
		t.Steps++
		t.Obstacle = "one peer trained the whole batch, because the others or their links were too slow"
	case a == Apply || a == Load:
		t.Steps++
		t.Divided++
	case a == Whole:
		t.Obstacle = cmp.Or(m.division.Obstacle, t.Obstacle)
	case a == Alone && m.trainer.solo.why != "":
		t.Obstacle = "each peer trained the job by itself, because " + m.trainer.solo.why
	case a == Alone:
		t.Obstacle = "a peer had no neighbour"
	}
}
