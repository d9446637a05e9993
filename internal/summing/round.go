package summing

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// round is the work on the sum that follows the head.
type round struct {
	opened  protocol.Time
	attempt attempt
	agenda  *agenda // nil unless this peer leads
}

// attempt is the progress under one choice of terms and members. It may be discarded at any time, because the inboxes
// hold its inputs and results.
type attempt struct {
	vector  uint64
	shipped []Range     // this peer's terms that it has sent to the owners
	summed  int         // it has summed those of the first chunks that it owns
	sum     [][]float32 // the first chunks, as far as they have arrived
}

// chunking cuts a vector into chunks of one size, except for the last.
type chunking struct{ values, size, count int }

const (
	// evenChunks is a number of chunks that most numbers of peers divide evenly.
	evenChunks = 48
	// minChunk is the number of values below which a further message costs more than it balances.
	minChunk = 1 << 12
)

func (m *Machine) chunks() chunking {
	values := m.self.Offer.Size
	size := min(max((values+evenChunks-1)/evenChunks, minChunk), maxChunk)
	return chunking{values: values, size: size, count: (values + size - 1) / size}
}

func (c chunking) length(index int) int { return min(c.size, c.values-index*c.size) }

// vector identifies the gradient of a task.
func (t Task) vector(at Head) uint64 {
	return hash(at.Chain, uint64(t.Peer), uint64(t.First), uint64(t.Count))
}

// vector identifies the sum of a plan. It covers the members, so that the leader cannot complete a sum before the
// owners know all to whom they must send it.
func (p *Plan) vector(at Head) (h uint64) {
	for _, t := range p.Terms {
		h = hash(h, t.vector(at))
	}
	for _, id := range p.Members {
		h = hash(h, uint64(id))
	}
	return h
}

// owners returns the peers that have terms. They take turns to sum a chunk.
func (p *Plan) owners() []ID {
	return filter(p.Members, func(id ID) bool { return p.partsOf(id) > 0 })
}

func (p *Plan) partsOf(id ID) (parts int) {
	for _, t := range p.Terms {
		if t.Peer == id {
			parts += t.Count
		}
	}
	return parts
}

func (m *Machine) attemptOf(p *Plan) *attempt {
	if vector := p.vector(m.self.Head); vector != m.round.attempt.vector {
		m.round.attempt = attempt{vector: vector}
	}
	return &m.round.attempt
}

// contribute sends this peer's gradients to the owners, and sums the chunks that it owns.
func (m *Machine) contribute(p *Plan) {
	owners, head := p.owners(), m.self.Head
	if !slices.Contains(owners, m.self.id) || m.self.At != head {
		return
	}
	a, chunks := m.attemptOf(p), m.chunks()
	for _, t := range p.Terms {
		values := m.trainer.gradients[t.Range]
		if t.Peer != m.self.id || values == nil || slices.Contains(a.shipped, t.Range) {
			continue
		}
		a.shipped = append(a.shipped, t.Range)
		key := Key{Step: head.Step, Vector: t.vector(head)}
		for part := range slices.Chunk(values, chunks.size) {
			m.offer(m.peer(owners[key.Index%len(owners)]), Chunk{Key: key, Values: part})
			key.Index++
		}
	}
	for ; a.summed < chunks.count; a.summed++ {
		if owners[a.summed%len(owners)] != m.self.id {
			continue
		}
		sum := m.add(p.Terms, a.summed)
		if sum == nil {
			return
		}
		for _, id := range p.Members {
			m.offer(m.peer(id), Chunk{Key: Key{Step: head.Step, Vector: a.vector, Index: a.summed}, Values: sum})
		}
	}
}

// add returns the sum of one chunk of all terms, or nil if one is missing.
func (m *Machine) add(terms []Task, index int) []float32 {
	head := m.self.Head
	parts := make([][]float32, len(terms))
	for i, t := range terms {
		if from := m.peer(t.Peer); from != nil {
			parts[i] = from.inbox[Key{Step: head.Step, Vector: t.vector(head), Index: index}]
		}
		if parts[i] == nil {
			return nil
		}
	}
	sum := vec.Clone(parts[0])
	for _, part := range parts[1:] {
		vec.Axpy(sum, 1, part)
	}
	return sum
}

// collect returns the sum of a plan once all its chunks have arrived, and otherwise nil.
func (m *Machine) collect(p *Plan) [][]float32 {
	a := m.attemptOf(p)
	for len(a.sum) < m.chunks().count {
		key := Key{Step: m.self.Head.Step, Vector: a.vector, Index: len(a.sum)}
		from := m.find(func(l *link) bool { return l.inbox[key] != nil })
		if from == nil {
			return nil
		}
		a.sum = append(a.sum, from.inbox[key])
	}
	return a.sum
}
