package tensor

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
)

// Span is a run of consecutive elements of one tensor, and its position in some buffer.
type Span struct {
	Tensor int   `json:"tensor"` // index in the model
	Start  int   `json:"start"`  // first element, in row-major order
	Count  int   `json:"count"`
	At     int64 `json:"at"` // byte offset of the first element in the buffer
}

// Span returns count elements of tensor i, positioned in the layout's buffer.
func (l Layout) Span(i, start, count int) Span {
	return Span{Tensor: i, Start: start, Count: count, At: l.Offsets[i] + int64(start)*int64(l.Specs[i].Type.Size())}
}

// End returns the byte offset after the last element of a span.
func (l Layout) End(s Span) int64 { return s.At + int64(s.Count)*int64(l.Specs[s.Tensor].Type.Size()) }

// Window reads and writes one range of the parameter vector at a time. It is not safe for concurrent use.
type Window struct {
	layout  Layout
	ends    []int // by tensor: the length of the vector up to and including it
	scratch []float32
	random  *rand.PCG
}

// NewWindow returns a window on a layout. The seed determines how Write rounds.
func NewWindow(l Layout, seed uint64) *Window {
	w := &Window{layout: l, random: rand.NewPCG(seed, 0)}
	end := 0
	for _, s := range l.Specs {
		if s.Shared() {
			end += s.Size()
		}
		w.ends = append(w.ends, end)
	}
	return w
}

// AppendSpans appends the spans of the parameters [lo, hi), positioned in the layout's buffer.
func (w *Window) AppendSpans(spans []Span, lo, hi int) []Span {
	for lo < hi {
		i, _ := slices.BinarySearch(w.ends, lo+1)
		count := min(hi, w.ends[i]) - lo
		spans = append(spans, w.layout.Span(i, w.layout.Specs[i].Size()-(w.ends[i]-lo), count))
		lo += count
	}
	return spans
}

// Read returns the parameters of spans, as Layout.Read would. Contiguous F32 values are returned in place; others are
// a copy that is valid until the next Read.
func (w *Window) Read(buffer []byte, spans []Span) []float32 {
	if x := w.InPlace(buffer, spans); x != nil {
		return x
	}
	x := w.scratch[:0]
	for _, s := range spans {
		x = slices.Grow(x, s.Count)[:len(x)+s.Count]
		w.layout.Specs[s.Tensor].read(x[len(x)-s.Count:], buffer[s.At:w.layout.End(s)])
	}
	w.scratch = x
	return x
}

// InPlace returns the memory of spans as parameters, or nil if they need a conversion or are not contiguous.
func (w *Window) InPlace(buffer []byte, spans []Span) []float32 {
	if len(spans) == 0 {
		return nil
	}
	end := spans[0].At
	for _, s := range spans {
		if s.At != end || !w.layout.Specs[s.Tensor].plain() {
			return nil
		}
		end = w.layout.End(s)
	}
	return floatsOf(buffer[spans[0].At:end])
}

// Write stores the parameters of spans. An element whose parameter is what Read returns keeps its bits, except a
// variance. BF16 and F16 are rounded stochastically, so a move of less than one unit in the last place is preserved in
// expectation.
func (w *Window) Write(buffer []byte, spans []Span, x []float32) {
	if own := w.InPlace(buffer, spans); own != nil && &own[0] == &x[0] {
		return
	}
	for _, s := range spans {
		spec, memory := w.layout.Specs[s.Tensor], buffer[s.At:w.layout.End(s)]
		if spec.plain() {
			F32.Write(memory, x[:s.Count])
		} else {
			w.writeChanged(spec, memory, x[:s.Count])
		}
		x = x[s.Count:]
	}
}

// partValues is the number of values that writeChanged compares at a time.
const partValues = 1024

func (w *Window) writeChanged(s Spec, memory []byte, x []float32) {
	var old, squares [partValues]float32
	var indices [partValues]uint16
	size := s.Type.Size()
	for part := range slices.Chunk(x, partValues) {
		s.read(old[:len(part)], memory[:len(part)*size])
		changed := differing(&indices, part, old[:])
		if s.Policy == Variance {
			for i, v := range part {
				squares[i] = v * v
			}
			part = squares[:len(part)]
			if size > 2 { // two variances can have one root, and peers with equal parameters must hold equal bits
				s.Type.Read(old[:len(part)], memory[:len(part)*size])
				changed = differing(&indices, part, old[:])
			}
		}
		if size == 2 {
			w.writeHalves(s.Type, memory, part, changed)
		} else {
			for _, i := range changed {
				switch v, element := part[i], memory[int(i)*size:][:size]; {
				case s.Policy != Maximum:
					s.Type.Write(element, []float32{v})
				case v > old[i] && v/countScale < math.MaxInt64:
					I64.Write(element, []float32{v / countScale})
				}
			}
		}
		memory = memory[len(part)*size:]
	}
}

// differing returns the indices at which the bits of x and y differ. It does not branch on them, because an exchange
// changes an unpredictable half of the values.
func differing(indices *[partValues]uint16, x, y []float32) []uint16 {
	var n uint64
	for i, v := range y[:len(x)] {
		indices[n%partValues] = uint16(i)
		n += -uint64(math.Float32bits(v)^math.Float32bits(x[i])) >> 63
	}
	return indices[:n]
}

// writeHalves rounds the values of x at the given indices to BF16 or F16.
func (w *Window) writeHalves(n Number, memory []byte, x []float32, indices []uint16) {
	var noise [partValues]uint16
	for k := range indices {
		noise[k] = uint16(w.random.Uint64())
	}
	if n == BF16 {
		for k, i := range indices {
			binary.LittleEndian.PutUint16(memory[2*int(i):2*int(i)+2], ditherBF16(x[i], noise[k]))
		}
		return
	}
	for k, i := range indices {
		binary.LittleEndian.PutUint16(memory[2*int(i):2*int(i)+2], ditherF16(x[i], noise[k]))
	}
}

// ditherBF16 rounds v to one of its two neighbours, without bias if noise is uniform. A finite value stays finite.
func ditherBF16(v float32, noise uint16) uint16 {
	if v-v != 0 {
		return toBF16(v)
	}
	const largest = 0x7f7f
	bits := math.Float32bits(v)
	return uint16(bits>>31)<<15 | uint16(min((bits&math.MaxInt32+uint32(noise))>>16, largest))
}

// ditherF16 is ditherBF16 for half precision.
func ditherF16(v float32, noise uint16) uint16 {
	if v-v != 0 {
		return toF16(v)
	}
	const largest = 0x7bff
	sign, bits := uint16(math.Float32bits(v)>>31)<<15, math.Float32bits(v)&math.MaxInt32
	if size := math.Float32frombits(bits); size < 1.0/(1<<14) { // subnormal: multiples of 2^-24
		return sign | uint16((uint32(size*(1<<40))+uint32(noise))>>16)
	}
	return sign | uint16(min((bits+uint32(noise>>3))>>13-(127-15)<<10, largest))
}
