package wire

import (
	"weak"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Buffers is a free list for payloads. It is safe for concurrent use.
//
// Bytes are held weakly: the garbage collector frees what has not been reused. Vectors are held strongly, because an
// agent with a large model collects garbage in every round. Their number is limited instead.
type Buffers struct {
	free    chan weak.Pointer[[]byte]
	vectors chan []float32
}

// NewBuffers returns an empty list. The zero Buffers keeps nothing.
func NewBuffers() Buffers {
	return Buffers{make(chan weak.Pointer[[]byte], protocol.MaxFragments), make(chan []float32, maxFreeVectors)}
}

const (
	// minReused is the size below which a new buffer is as cheap as a reused one.
	minReused = 16 << 10
	// The list keeps as many vectors as fit into freeVectorBytes, within these bounds.
	minFreeVectors, maxFreeVectors = 2, 32
	freeVectorBytes                = 32 << 20
)

// Put adds a buffer. Nothing may use its memory afterwards.
func (b Buffers) Put(data []byte) {
	if cap(data) < minReused {
		return
	}
	select {
	case b.free <- weak.Make(new(data[:0])):
	default:
	}
}

// PutEstimate adds the Params and the Frame of e. Nothing may use their memory afterwards.
func (b Buffers) PutEstimate(e consensus.Estimate) {
	b.Put(e.Frame)
	if size := 4 * len(e.Params); size < minReused || len(b.vectors) >= max(minFreeVectors, freeVectorBytes/size) {
		return
	}
	select {
	case b.vectors <- e.Params:
	default:
	}
}

// Get returns an empty buffer with room for n bytes.
func (b Buffers) Get(n int) []byte {
	if data := b.take(n); data != nil {
		return data
	}
	return make([]byte, 0, n)
}

// take returns an empty buffer with room for n bytes and at most a quarter more, or nil. It drops those of other sizes.
func (b Buffers) take(n int) []byte {
	for n >= minReused && len(b.free) > 0 {
		select {
		case p := <-b.free:
			if data := p.Value(); data != nil && cap(*data) >= n && cap(*data) <= n+n/4 {
				return *data
			}
		default: // another reader took the last one
		}
	}
	return nil
}

// getVector returns n values, which the caller must overwrite.
func (b Buffers) getVector(n int) []float32 {
	if x := b.takeVector(); len(x) == n && n > 0 {
		return x
	}
	return make([]float32, n)
}

// takeVector removes and returns a vector, or nil.
func (b Buffers) takeVector() []float32 {
	select {
	case x := <-b.vectors:
		return x
	default:
		return nil
	}
}

// Reuse makes the reader take the memory for payloads from b.
func (r *Reader) Reuse(b Buffers) { r.free = b }
