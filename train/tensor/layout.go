package tensor

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/vec"
)

// Layout gives the positions of a model's tensors in one buffer, and says which of them form the flat parameter vector
// that peers average.
type Layout struct {
	Specs   []Spec
	Offsets []int64 // in the buffer, by tensor
	Bytes   int64   // of the buffer
	Params  int     // length of the vector
	plain   int     // number of leading parameters that the buffer stores exactly as the vector does
}

// align is the alignment of each tensor in bytes: a cache line, which also suits vector instructions.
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

// Float32Specs describes the tensors of a Go model: float32 tensors that peers average.
func Float32Specs(tensors []train.Tensor) []Spec {
	var specs []Spec
	for _, t := range tensors {
		specs = append(specs, Spec{Name: t.Name, Shape: t.Shape, Type: F32})
	}
	return specs
}

// Averaged returns the ranges of the parameter vector that hold its tensors, except counters.
func (l Layout) Averaged() []vec.Range { return l.averagedExcept(func(Spec) bool { return false }) }

// A matrix has one row per token if it has at least minTokens rows, and tokensPerColumn times as many as columns.
// Adapters of wide layers have such shapes too, but in every layer, and so in more than maxTokenMatrices matrices. The
// many tables of a recommender differ from those in that few matrices have as many rows as the tables have columns.
const minTokens, tokensPerColumn, maxTokenMatrices = 8000, 8, 4

// Body is Averaged without the tensors that have an axis of the vocabulary's length: embeddings, and the output layer
// of a language model. It is empty for a model that has nothing else.
func (l Layout) Body() []vec.Range {
	all, tall, columns := map[int]int{}, map[int]int{}, map[int]int{} // of matrices, by their rows
	for _, s := range l.Specs {
		if len(s.Shape) != 2 {
			continue
		}
		if all[s.Shape[0]]++; s.Shape[0] >= max(minTokens, tokensPerColumn*s.Shape[1]) {
			tall[s.Shape[0]]++
			columns[s.Shape[0]] = s.Shape[1]
		}
	}
	isVocabulary := func(length int) bool {
		adapters := tall[length] > maxTokenMatrices && 2*all[columns[length]] >= tall[length]
		return tall[length] > 0 && !adapters
	}
	return l.averagedExcept(func(s Spec) bool { return slices.ContainsFunc(s.Shape, isVocabulary) })
}

func (l Layout) averagedExcept(excluded func(Spec) bool) (tensors []vec.Range) {
	at := 0
	for _, s := range l.Specs {
		if !s.Shared() {
			continue
		}
		if s.Policy != Maximum && !excluded(s) {
			tensors = append(tensors, vec.Range{Lo: at, Hi: at + s.Size()})
		}
		at += s.Size()
	}
	return tensors
}

// Exact reports whether a buffer can hold any parameter vector without rounding.
func (l Layout) Exact() bool {
	return !slices.ContainsFunc(l.Specs, func(s Spec) bool {
		return s.Shared() && (s.Type.Size() < 4 || s.Policy == Maximum || s.Policy == Variance)
	})
}

// Of returns the memory of tensor i in a buffer.
func (l Layout) Of(i int, buffer []byte) []byte {
	return buffer[l.Offsets[i]:][:l.Specs[i].Size()*l.Specs[i].Type.Size()]
}

// countScale scales counters down to the magnitude of weights, so that they do not dominate quantisation groups and
// distances. It is a power of 2, so counts up to its inverse are exact.
const countScale = 1.0 / (1 << 24)

// Plain returns the prefix of the parameter vector that the buffer stores without conversion.
func (l Layout) Plain(buffer []byte) []float32 { return floatsOf(buffer[:4*l.plain]) }

// Read returns the parameter vector of a buffer. base is the vector that was last written to the buffer, or nil. For
// types with less precision than float32, Read adds the changes to base, which preserves the rounding error.
func (l Layout) Read(buffer []byte, base []float32) []float32 {
	plain := l.Plain(buffer)
	// A copy directly after make lets the compiler skip zeroing, which would take half of the time.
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

// restore adds the rounding error of base to values that were read from a low-precision type: x = base + (x - rounded
// base).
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
		case Variance: // a slow peer's update may make a deviation negative, but its square is still valid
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

// raise increases each counter in memory to its value in vector, if that is larger.
func raise(memory []byte, vector []float32) {
	now, next := make([]float32, len(vector)), make([]float32, 1)
	I64.Read(now, memory)
	for i, v := range vector {
		if next[0] = v / countScale; next[0] > now[i] {
			I64.Write(memory[8*i:8*i+8], next)
		}
	}
}

// Kept returns a concatenated copy of the tensors that are not averaged.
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

// Name returns the name of the tensor that contains parameter i.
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
