package summing

import (
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// round is the work on the sum that follows the head.
type round struct {
	opened      protocol.Time
	voteOpened  protocol.Time // like opened, but it includes a wait before the batch is divided
	interrupted bool          // by a pause of this peer
	attempt     attempt
	terms       map[uint64]bool // of this peer, of which it has sent chunks
	agenda      *agenda         // nil unless this peer leads
}

// attempt is the progress under one choice of terms and members. It may be discarded at any time, because the inboxes
// hold its inputs and results.
type attempt struct {
	vector   uint64
	bits     gradient.Bits
	shipped  map[Range]int // the chunks of this peer's terms that it has sent to the owners
	again    map[int]bool  // indexes among those that it must send once more; see used.go
	summed   int           // it has summed those of the first chunks that it owns
	sum      [][]byte      // the first chunks, as far as they have arrived
	checksum uint32        // of those, so that little of it is left for the end of the round
}

// chunking cuts a vector into chunks of one size, except for the last.
type chunking struct {
	whole       gradient.Shape
	size, count int
}

const (
	// evenChunks is a number of chunks that most numbers of peers divide evenly.
	evenChunks = 48
	// minChunk is the number of values below which a further message costs more than it balances.
	minChunk = 1 << 12
)

// ChunkSize returns the values in each chunk of a vector but the last.
func ChunkSize(s gradient.Shape) int {
	size := min(max((s.Size+evenChunks-1)/evenChunks, minChunk), maxChunk)
	return (size + gradient.Block - 1) / gradient.Block * gradient.Block
}

func (m *Machine) chunks() chunking {
	values, size := m.self.Offer.Size, ChunkSize(m.self.Offer.Shape)
	return chunking{whole: m.self.Offer.Shape, size: size, count: (values + size - 1) / size}
}

func (c chunking) shape(index int) gradient.Shape { return c.whole.Slice(index*c.size, c.size) }

// term identifies the gradient of a task.
func (p *Plan) term(t Task, at Head) uint64 {
	return hash(at.Chain, uint64(t.Peer), p.editionOf(t.Peer), uint64(t.First), uint64(t.Count))
}

func (p *Plan) editionOf(id ID) uint64 {
	if i := slices.Index(p.Members, id); i >= 0 {
		return p.Editions[i]
	}
	return 0
}

// vector identifies the sum of a plan. It covers the members, so that the leader cannot complete a sum before the
// owners know all to whom they must send it.
func (p *Plan) vector(at Head) (h uint64) {
	for _, t := range p.Terms {
		h = hash(h, p.term(t, at))
	}
	for _, id := range slices.Concat(p.Members, p.Exempt, p.Helpers) {
		h = hash(h, uint64(id))
	}
	return hash(h, uint64(p.Bits))
}

// owners returns the peers that take turns to sum a chunk. There are none while there is nothing to sum.
func (p *Plan) owners() []ID {
	workers := p.workers()
	if len(workers) == 0 {
		return nil
	}
	isChosen := func(id ID) bool {
		return slices.Contains(p.Helpers, id) || slices.Contains(workers, id) && !slices.Contains(p.Exempt, id)
	}
	if chosen := filter(p.Members, isChosen); len(chosen) > 0 {
		return chosen
	}
	return workers
}

// workers returns the peers that have terms.
func (p *Plan) workers() []ID {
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
		m.round.attempt = attempt{vector: vector, bits: p.Bits, shipped: map[Range]int{}, again: map[int]bool{}}
	}
	return &m.round.attempt
}

// contribute sends this peer's gradients to the owners, and sums the chunks that it owns.
func (m *Machine) contribute(p *Plan) {
	s, owners := m.self, p.owners()
	if len(owners) == 0 {
		return
	}
	isCurrent := s.At == s.Head && s.Edition == p.editionOf(s.id) && s.Order == orderID(p.Order)
	if isCurrent {
		m.ship(p, owners)
	}
	m.sumSlice(p, owners) // a helper's trainer may be anywhere
}

func (m *Machine) ship(p *Plan, owners []ID) {
	a, head := m.attemptOf(p), m.self.Head
	for _, t := range p.Terms {
		d := m.trainer.gradients[t.Range]
		if t.Peer != m.self.id || d == nil {
			continue
		}
		term := p.term(t, head)
		m.round.terms[term] = true
		send := func(i int) {
			key := Key{Step: head.Step, Vector: term, Index: i}
			m.offer(m.peer(owners[i%len(owners)]), Chunk{Key: key, Values: gradient.Vector{Bits: d.bits, Data: d.chunks[i]}})
		}
		for _, i := range slices.Sorted(maps.Keys(a.again)) {
			if i < a.shipped[t.Range] {
				send(i)
			}
		}
		for i := a.shipped[t.Range]; i < len(d.chunks); i++ {
			send(i)
		}
		a.shipped[t.Range] = len(d.chunks)
	}
	clear(a.again)
}

func (m *Machine) sumSlice(p *Plan, owners []ID) {
	for a := m.attemptOf(p); a.summed < m.chunks().count; a.summed++ {
		if owners[a.summed%len(owners)] != m.self.id {
			continue
		}
		key := Key{Step: m.self.Head.Step, Vector: a.vector, Index: a.summed}
		sum, isComplete := m.self.inbox[key] // after a discarded attempt, its terms may be gone
		if !isComplete {
			if sum, isComplete = m.add(p, a.summed); !isComplete {
				return
			}
		}
		for _, id := range p.Members {
			l := m.peer(id)
			isNews := l != nil && !l.offered[key]
			m.offer(l, Chunk{Key: key, Values: sum, Used: isNews && m.dropTerms(l, p, a.summed)})
		}
	}
}

// add returns the sum of one chunk of all terms, unless one is missing.
func (m *Machine) add(p *Plan, index int) (_ gradient.Vector, isComplete bool) {
	head := m.self.Head
	terms := make([]gradient.Vector, len(p.Terms))
	for i, t := range p.Terms {
		if from := m.peer(t.Peer); from != nil {
			terms[i] = from.inbox[Key{Step: head.Step, Vector: p.term(t, head), Index: index}]
		}
		if terms[i].Data == nil {
			return gradient.Vector{}, false
		}
	}
	return m.adder.Add(m.chunks().shape(index), terms, p.Bits), true
}

// holder returns a peer whose inbox has a chunk of a sum, or nil.
func (m *Machine) holder(key Key, bits gradient.Bits) *link {
	return m.find(func(l *link) bool { return l.inbox[key].Bits == bits })
}

// collect returns the sum of a plan and its checksum once all its chunks have arrived, and otherwise nil.
func (m *Machine) collect(p *Plan) (sum [][]byte, checksum uint32) {
	a := m.attemptOf(p)
	for len(a.sum) < m.chunks().count {
		key := Key{Step: m.self.Head.Step, Vector: a.vector, Index: len(a.sum)}
		from := m.holder(key, p.Bits)
		if from == nil {
			return nil, 0
		}
		a.sum = append(a.sum, from.inbox[key].Data)
		a.checksum = extendChecksum(a.checksum, from.inbox[key].Data)
	}
	return a.sum, a.checksum
}
