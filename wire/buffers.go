package wire

import (
	"weak"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Buffers is a free list for the data of fragments. It is safe for concurrent use. The garbage collector frees what
// has not been reused, so the list does not enlarge the heap.
type Buffers struct{ free chan weak.Pointer[[]byte] }

// NewBuffers returns an empty list. The zero Buffers keeps nothing.
func NewBuffers() Buffers { return Buffers{make(chan weak.Pointer[[]byte], protocol.MaxFragments)} }

// minReused is the size below which a new buffer is as cheap as a reused one.
const minReused = 16 << 10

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

// get returns an empty buffer with room for n bytes and at most a quarter more. It drops those of other sizes.
func (b Buffers) get(n int) []byte {
	for n >= minReused && len(b.free) > 0 {
		select {
		case p := <-b.free:
			if data := p.Value(); data != nil && cap(*data) >= n && cap(*data) <= n+n/4 {
				return *data
			}
		default: // another reader took the last one
		}
	}
	return make([]byte, 0, n)
}

// Reuse makes the reader take the data of fragments from b.
func (r *Reader) Reuse(b Buffers) { r.free = b }
