package gradient

import (
	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/vec"
)

// zeros is where every sum begins, so that none is a negative zero. It is never written.
var zeros = make([]float32, tile)

// Adder holds the memory for adding vectors. Each must have the length that its shape implies.
type Adder struct {
	// Alloc returns the memory for a result, which may hold anything but must not overlap a term. If it is nil, Add
	// calls make.
	Alloc func(bytes int) []byte

	sum, term []float32 // a tile each
}

// Add returns the sum of some vectors in a code. A value that is not finite leaves one in the sum.
//
// It finishes one tile after the other, so it reads each term and writes the result once.
func (a *Adder) Add(s Shape, terms []Vector, bits Bits) Vector {
	if a.sum == nil {
		a.sum, a.term = make([]float32, tile), make([]float32, tile)
	}
	result, finite := Vector{Bits: bits, Data: a.alloc(s.Bytes(bits))}, true
	for lo := 0; lo < s.Size; {
		hi := min(lo+tile, s.Size)
		if lo < s.Coded {
			hi = min(hi, s.Coded)
		}
		out := result.part(s, lo, hi)
		sum, aligned := floats.View(out.Data)
		direct := aligned && out.Bits == Exact
		if !direct {
			sum = a.sum[:hi-lo]
		}
		if len(terms) == 0 {
			clear(sum)
		}
		for i, t := range terms {
			a.add(sum, t.part(s, lo, hi), i == 0)
		}
		if !direct {
			encode(out.Data, sum, out.Bits)
		}
		finite = finite && (out.Bits != bfloat16 || vec.Finite(sum))
		lo = hi
	}
	if !finite {
		fillWithNaN(result.Data[:s.codedBytes(bits)])
	}
	return result
}

func (a *Adder) alloc(bytes int) []byte {
	if a.Alloc == nil {
		return make([]byte, bytes)
	}
	return a.Alloc(bytes)[:bytes]
}

// part returns the values from lo to hi, of which either all or none may be rounded.
func (v Vector) part(s Shape, lo, hi int) Vector {
	if lo < s.Coded {
		return Vector{Bits: v.Bits, Data: v.Data[v.Bits.bytes(lo):v.Bits.bytes(hi)]}
	}
	rest := v.Data[s.codedBytes(v.Bits):]
	return Vector{Bits: Exact, Data: rest[4*(lo-s.Coded) : 4*(hi-s.Coded)]}
}

// add adds a term to at most a tile. The first term overwrites it.
func (a *Adder) add(sum []float32, t Vector, first bool) {
	before := sum
	if first {
		before = zeros[:len(sum)]
	}
	switch {
	case t.Bits == Exact:
		term, aligned := floats.View(t.Data)
		if !aligned {
			term = a.term[:len(sum)]
			decode(term, t.Data, Exact)
		}
		vec.Combine(sum, before, 1, term)
	case t.Bits == bfloat16:
		vec.CombineBF16(sum, before, t.Data)
	case first:
		decode(sum, t.Data, t.Bits)
	case t.Bits == Levels:
		vec.AddLevels(sum, t.Data)
	default:
		vec.AddSquares(sum, t.Data)
	}
}
