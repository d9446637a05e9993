package summing

import (
	"maps"

	"github.com/starling-ml/starling/internal/gradient"
)

// feedback holds what rounding has left out of the chunks that this peer has summed, by index. Each becomes a term of
// its next sum of that chunk. A lost or wrong one costs no more than one rounding, so none travels or is saved.
type feedback struct {
	due     map[int]remainder // constant during a round, so that a repeated sum has the same bytes
	pending map[int]remainder // of the current round
}

type remainder struct {
	gradient.Vector
	step uint64
}

// maxRemainderAge bounds the steps for which a remainder waits, because gradients may have become much smaller.
const maxRemainderAge = 8

func newFeedback() feedback { return feedback{due: map[int]remainder{}, pending: map[int]remainder{}} }

// addChunk returns the sum of some terms.
func (m *Machine) addChunk(index int, terms []gradient.Vector, bits gradient.Bits) gradient.Vector {
	shape, f := m.chunks().shape(index), m.feedback
	if !bits.NeedsFeedback() || shape.Coded == 0 {
		return m.adder.Add(shape, terms, bits)
	}
	if r := f.due[index]; r.Data != nil {
		terms = append(terms, r.Vector)
	}
	sum, rest := m.adder.AddWithRemainder(shape, terms, bits)
	f.pending[index] = remainder{rest, m.self.Head.Step}
	return sum
}

func (f feedback) endRound(step uint64) {
	maps.Copy(f.due, f.pending)
	clear(f.pending)
	maps.DeleteFunc(f.due, func(_ int, r remainder) bool { return r.step+maxRemainderAge < step })
}
