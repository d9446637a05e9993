package remote

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// Open returns the parameters [lo, hi), in place where possible. They are valid until the next call of a method other
// than Commit, unless they are resident. Open and Commit implement fragment.Parameters.
func (t *Trainer) Open(lo, hi int) ([]float32, error) {
	if lo < 0 || hi < lo || hi > t.layout.Params {
		return nil, fmt.Errorf("parameters [%d, %d) are outside a model of %d", lo, hi, t.layout.Params)
	}
	t.opened = [2]int{}
	buffer, err := t.loadRange(vec.Range{Lo: lo, Hi: hi})
	if err != nil {
		return nil, err
	}
	t.opened = [2]int{lo, hi}
	return t.window.Read(buffer, t.spans), nil
}

// Gather appends the parameters of several ranges to dst, with a single request to the client.
func (t *Trainer) Gather(dst []float32, ranges []vec.Range) ([]float32, error) {
	t.opened, t.spans = [2]int{}, t.spans[:0]
	for _, r := range ranges {
		if r.Lo < 0 || r.Hi < r.Lo || r.Hi > t.layout.Params {
			return nil, fmt.Errorf("parameters [%d, %d) are outside a model of %d", r.Lo, r.Hi, t.layout.Params)
		}
		t.spans = t.window.AppendSpans(t.spans, r.Lo, r.Hi)
	}
	buffer, err := t.load(t.spans)
	if err != nil {
		return nil, err
	}
	for i := range t.spans {
		dst = append(dst, t.window.Read(buffer, t.spans[i:i+1])...)
	}
	return dst, nil
}

// Resident reports whether Open would now return the parameters [lo, hi) in place. It implements fragment.Resident.
func (t *Trainer) Resident(lo, hi int) bool { return t.resident(lo, hi) != nil }

// resident returns the memory of the parameters [lo, hi), or nil if Open would copy them.
func (t *Trainer) resident(lo, hi int) []float32 {
	if t.slot != nil {
		return t.window.InPlace(t.slot.packed, t.batch.held[vec.Range{Lo: lo, Hi: hi}])
	}
	if lo < 0 || hi > t.layout.Params {
		return nil
	}
	return t.window.InPlace(t.memory.Buffer, t.window.AppendSpans(nil, lo, hi))
}

// Commit stores new values for the range of the last Open, or for a resident range that was changed in place.
func (t *Trainer) Commit(lo int, x []float32) error {
	if hi := lo + len(x); t.opened != [2]int{lo, hi} {
		if memory := t.resident(lo, hi); memory == nil || &memory[0] != &x[0] {
			return fmt.Errorf("parameters [%d, %d) are not open: call Open first", lo, hi)
		}
		if t.slot != nil {
			t.batch.changed[vec.Range{Lo: lo, Hi: hi}] = true
			return nil
		}
		return t.store(t.window.AppendSpans(nil, lo, hi))
	}
	if t.batch.holds(vec.Range{Lo: lo, Hi: lo + len(x)}) {
		t.window.Write(t.slot.packed, t.spans, x)
		t.batch.changed[vec.Range{Lo: lo, Hi: lo + len(x)}] = true
		return nil
	}
	buffer, err := t.locate(t.spans)
	if err != nil {
		return err
	}
	t.window.Write(buffer, t.spans, x)
	return t.store(t.spans)
}

// ReadTensor writes the bytes of tensor i to w, in pieces. An error of w leaves the trainer attached.
func (t *Trainer) ReadTensor(i int, w io.Writer) error {
	return t.eachPiece(i, func(piece []tensor.Span) error {
		buffer, err := t.load(piece)
		if err == nil {
			_, err = w.Write(buffer[piece[0].At:t.layout.End(piece[0])])
		}
		return err
	})
}

// WriteTensor replaces tensor i by the next bytes of r. An error of r leaves the trainer attached and the tensor
// partly written.
func (t *Trainer) WriteTensor(i int, r io.Reader) error {
	return t.eachPiece(i, func(piece []tensor.Span) error {
		buffer, err := t.locate(piece)
		if err != nil {
			return err
		}
		if _, err := io.ReadFull(r, buffer[piece[0].At:t.layout.End(piece[0])]); err != nil {
			return fmt.Errorf("read tensor %q: %w", t.layout.Specs[i].Name, unexpectedEOF(err))
		}
		return t.store(piece)
	})
}

// eachPiece calls do with consecutive single spans of tensor i that fit the slot.
func (t *Trainer) eachPiece(i int, do func([]tensor.Span) error) error {
	if i < 0 || i >= len(t.layout.Specs) {
		return fmt.Errorf("tensor %d is outside a model of %d", i, len(t.layout.Specs))
	}
	t.opened = [2]int{}
	size, step := t.layout.Specs[i].Size(), slotBytes/t.layout.Specs[i].Type.Size()
	for start := 0; start < size; start += step {
		if err := do([]tensor.Span{t.layout.Span(i, start, min(step, size-start))}); err != nil {
			return err
		}
	}
	return nil
}

// Retained reports whether Open and ReadTensor work after the client has gone, until Release. A client that failed may
// have been in the middle of a step. Unless its parameters are shared, they are the last ones that it provided.
func (t *Trainer) Retained() bool { return t.slot == nil }

// locate returns the buffer for spans and sets their positions in it.
func (t *Trainer) locate(spans []tensor.Span) ([]byte, error) {
	switch {
	case t.slot != nil:
		return t.slot.pack(spans), nil
	case t.hello.Parameters == Shared || t.Gone():
		return t.memory.Buffer, nil
	}
	return t.memory.Buffer, t.fetch()
}

// load is locate, and fills the spans with the client's values.
func (t *Trainer) load(spans []tensor.Span) ([]byte, error) {
	buffer, err := t.locate(spans)
	if t.slot != nil {
		err = t.explain(t.slot.transfer(spans, t.slot.read))
	}
	return buffer, err
}

// store passes spans that were written in the buffer of locate to the client, at the latest when the turn ends.
func (t *Trainer) store(spans []tensor.Span) error {
	t.base, t.changed = nil, true
	if t.inPlace {
		t.written = append(t.written, spans...)
	}
	if t.slot != nil {
		return t.explain(t.slot.transfer(spans, t.slot.write))
	}
	return nil
}

// union sorts spans and joins those that touch. The result has no positions.
func union(spans []tensor.Span) []tensor.Span {
	slices.SortFunc(spans, func(a, b tensor.Span) int { return cmp.Or(a.Tensor-b.Tensor, a.Start-b.Start) })
	var joined []tensor.Span
	for _, s := range spans {
		if n := len(joined) - 1; n >= 0 && joined[n].Tensor == s.Tensor && s.Start <= joined[n].Start+joined[n].Count {
			joined[n].Count = max(joined[n].Count, s.Start+s.Count-joined[n].Start)
			continue
		}
		s.At = 0
		joined = append(joined, s)
	}
	return joined
}

// eachRange serves the methods that take or return a whole vector when the client trains in place. visit reports
// whether it has changed x.
func (t *Trainer) eachRange(visit func(lo int, x []float32) bool) error {
	const step = slotBytes / 4
	for lo := 0; lo < t.layout.Params; lo += step {
		x, err := t.Open(lo, min(lo+step, t.layout.Params))
		if err == nil && visit(lo, x) {
			err = t.Commit(lo, x)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// SettleVariances stores each variance as the square of its parameter, which is its root. Two variances can have one
// root, so a peer that has only given its parameters to others would otherwise end with other bits than they do.
func (t *Trainer) SettleVariances() error {
	var ranges []vec.Range
	lo := 0
	for _, s := range t.layout.Specs {
		if s.Policy == tensor.Variance {
			ranges = append(ranges, vec.Range{Lo: lo, Hi: lo + s.Size()})
		}
		if s.Shared() {
			lo += s.Size()
		}
	}
	return t.Batch(ranges, func() error {
		for _, r := range ranges {
			x, err := t.Open(r.Lo, r.Hi)
			if err == nil {
				err = t.Commit(r.Lo, x)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Kept returns the tensors that are not averaged.
func (t *Trainer) Kept() ([]byte, error) {
	var kept bytes.Buffer
	for i, s := range t.layout.Specs {
		if s.Shared() {
			continue
		}
		if err := t.ReadTensor(i, &kept); err != nil {
			return nil, err
		}
	}
	return kept.Bytes(), nil
}

// SetKept writes back what Kept returned.
func (t *Trainer) SetKept(kept []byte) error {
	r := bytes.NewReader(kept)
	for i, s := range t.layout.Specs {
		if s.Shared() || r.Len() == 0 {
			continue
		}
		if err := t.WriteTensor(i, r); err != nil {
			return err
		}
	}
	return nil
}
