package tensor

import (
	"math"
	"slices"
)

// Layout is where the tensors of a model lie in one buffer, and which of them make up the flat parameter
// vector that peers exchange.
type Layout struct {
	Specs   []Spec
	Offsets []int64 // in the buffer, by tensor
	Bytes   int64   // of the buffer
	Params  int     // length of the vector
	plain   int     // numbers at its beginning that lie in the buffer as they do in it
}

// align is what every tensor begins at a multiple of: a line of cache, and what vector instructions like.
const align = 64

// NewLayout lays out tensors that passed Check.
func NewLayout(specs []Spec) Layout {
	l := Layout{Specs: specs}
	for _, s := range specs {
		if s.plain() && l.plain == l.Params && l.Bytes == int64(4*l.Params) {
			l.plain += s.Size()
		}
		l.Offsets = append(l.Offsets, l.Bytes)
		l.Bytes += (int64(s.Size()*s.Type.Size()) + align - 1) / align * align
		if s.Shared() {
			l.Params += s.Size()
		}
	}
	return l
}

// Exact tells whether a buffer holds every parameter vector without rounding it.
func (l Layout) Exact() bool {
	return !slices.ContainsFunc(l.Specs, func(s Spec) bool {
		return s.Shared() && (s.Type.Size() < 4 || s.Policy == Maximum || s.Policy == Variance)
	})
}

// Of returns the memory of tensor i in a buffer.
func (l Layout) Of(i int, buffer []byte) []byte {
	return buffer[l.Offsets[i]:][:l.Specs[i].Size()*l.Specs[i].Type.Size()]
}

// countScale makes counters numbers of the size of parameters, so that they do not spoil what codecs and
// distances make of their neighbours in the vector. It is a power of 2: counts up to its inverse are exact.
const countScale = 1.0 / (1 << 24)

// Plain is the beginning of the parameter vector, as far as a buffer holds it as it is.
func (l Layout) Plain(buffer []byte) []float32 { return floatsOf(buffer[:4*l.plain]) }

// Read returns the parameter vector of a buffer. base is what was last written to the buffer, or nil:
// where a type is coarser than float32, changes are added to it, so that what rounding took away is kept.
func (l Layout) Read(buffer []byte, base []float32) []float32 {
	plain := l.Plain(buffer)
	// The compiler sees that nothing has to be cleared before this copy, which would take half of its time.
	vector := make([]float32, l.Params)
	copy(vector, plain)
	at := 0
	for i, s := range l.Specs {
		if !s.Shared() {
			continue
		}
		if at < len(plain) {
			at += s.Size()
			continue
		}
		part, memory := vector[at:at+s.Size()], l.Of(i, buffer)
		s.read(part, memory)
		if base != nil && s.Type.Size() < 4 && s.Policy != Variance {
			s.Type.restore(part, base[at:at+len(part)])
		}
		at += len(part)
	}
	return vector
}

// plain reports whether the memory of the tensor holds its parameters without any conversion.
func (s Spec) plain() bool {
	return s.Shared() && s.Policy != Variance && s.Type == F32 && littleEndian
}

// read converts elements of the tensor to parameters.
func (s Spec) read(x []float32, memory []byte) {
	s.Type.Read(x, memory)
	if s.Policy == Maximum {
		for i := range x {
			x[i] *= countScale
		}
	}
	if s.Policy == Variance {
		for i, v := range x {
			x[i] = float32(math.Sqrt(float64(max(v, 0))))
		}
	}
}

// restore gives numbers that were read from a coarse type the fractions of what had been written:
// x = base + (x - rounded base).
func (n Number) restore(x, base []float32) {
	var memory [4096]byte
	var rounded [4096 / 2]float32
	for len(x) > 0 {
		k := min(len(x), len(rounded))
		n.Write(memory[:k*n.Size()], base[:k])
		n.Read(rounded[:k], memory[:k*n.Size()])
		for i := range k {
			x[i] = base[i] + (x[i] - rounded[i])
		}
		x, base = x[k:], base[k:]
	}
}

// Write writes a parameter vector to a buffer, each tensor by its policy.
func (l Layout) Write(buffer []byte, vector []float32) {
	for i, s := range l.Specs {
		if !s.Shared() {
			continue
		}
		part, memory := vector[:s.Size()], l.Of(i, buffer)
		switch s.Policy {
		case Maximum:
			raise(memory, part)
		case Variance: // what a slow peer adds to newer ones may take a deviation below 0, and no square
			s.Type.Write(memory, squares(part))
		default:
			s.Type.Write(memory, part)
		}
		vector = vector[len(part):]
	}
}

func squares(x []float32) []float32 {
	squared := make([]float32, len(x))
	for i, v := range x {
		squared[i] = v * v
	}
	return squared
}

// raise lifts counters to those of a vector.
func raise(memory []byte, vector []float32) {
	now, next := make([]float32, len(vector)), make([]float32, 1)
	I64.Read(now, memory)
	for i, v := range vector {
		if next[0] = v / countScale; next[0] > now[i] {
			I64.Write(memory[8*i:8*i+8], next)
		}
	}
}

// Kept copies the tensors that stay at this peer out of a buffer, one after the other.
func (l Layout) Kept(buffer []byte) []byte {
	var kept []byte
	for i, s := range l.Specs {
		if !s.Shared() {
			kept = append(kept, l.Of(i, buffer)...)
		}
	}
	return kept
}

// SetKept writes back what Kept returned.
func (l Layout) SetKept(buffer, kept []byte) {
	for i, s := range l.Specs {
		if !s.Shared() {
			kept = kept[copy(l.Of(i, buffer), kept):]
		}
	}
}

// Name returns the name of the tensor that parameter i of a vector is in.
func (l Layout) Name(i int) string {
	for _, s := range l.Specs {
		if !s.Shared() {
			continue
		}
		if i < s.Size() {
			return s.Name
		}
		i -= s.Size()
	}
	return ""
}
