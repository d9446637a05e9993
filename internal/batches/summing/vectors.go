package summing

// This file shows a driver the vectors that a machine holds.

import (
	"slices"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

// Vectors yields the memory of all chunks to which the machine refers, some of them several times. Between two steps,
// the driver may reuse that of any other chunk which it has finished writing and applying.
func (m *Machine) Vectors(yield func([]byte) bool) {
	more := true
	visit := func(chunks ...[]byte) {
		more = more && !slices.ContainsFunc(chunks, func(chunk []byte) bool { return !yield(chunk) })
	}
	visit(m.round.attempt.sum...)
	for _, r := range m.log.records {
		visit(r.sum...)
	}
	for _, d := range m.trainer.gradients {
		visit(d.chunks...)
		visit(d.rest)
	}
	for _, l := range append([]*link{m.self}, m.links...) {
		for _, v := range l.inbox {
			visit(v.Data)
		}
		for _, message := range l.queue {
			visit(Payload(message))
		}
	}
}

// Arrived returns the first chunks of the sum for which the trainer waits after a Submit. The leader may yet replace
// that sum by another. The slice is valid until the next Step.
func (m *Machine) Arrived() (chunks [][]byte, _ gradient.Shape, _ gradient.Bits) {
	s, a := m.self, &m.round.attempt
	if !m.trainer.asks || s.Results == nil || s.At != s.Head {
		return nil, gradient.Shape{}, 0
	}
	return a.sum, s.Offer.Shape, a.bits
}
