package remote

import (
	"cmp"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// batch holds several ranges in the packed buffer of a slot, so that one message reads them and one writes them.
type batch struct {
	upcoming []vec.Range
	held     map[vec.Range][]tensor.Span
	changed  map[vec.Range]bool
	add      Message // its records are in the slot, which then holds no range
}

func (b *batch) holds(r vec.Range) bool { return b.held[r] != nil }

// Batch runs use, which calls Open, Commit and Add, and no other method. ranges lists what it will open, in order.
// A client with a slot then gets one read and one write for as many of them as the slot holds. If two different ranges
// overlap, one must not be opened after the other has been committed.
func (t *Trainer) Batch(ranges []vec.Range, use func() error) error {
	if t.slot == nil {
		return use()
	}
	t.batch = batch{
		upcoming: slices.Clone(ranges),
		held:     map[vec.Range][]tensor.Span{}, changed: map[vec.Range]bool{},
	}
	err := use()
	if err == nil {
		err = t.flush()
	}
	t.batch, t.opened = batch{}, [2]int{}
	return err
}

// loadRange sets t.spans to those of r, and returns a buffer with their values.
func (t *Trainer) loadRange(r vec.Range) ([]byte, error) {
	if !t.batch.holds(r) {
		if err := t.flush(); err != nil {
			return nil, err
		}
		if i := slices.Index(t.batch.upcoming, r); i >= 0 && r.Lo < r.Hi {
			if err := t.hold(t.batch.upcoming[i:]); err != nil {
				return nil, err
			}
		}
	}
	if t.batch.holds(r) {
		t.spans = append(t.spans[:0], t.batch.held[r]...)
		return t.slot.packed, nil
	}
	t.spans = t.window.AppendSpans(t.spans[:0], r.Lo, r.Hi)
	return t.load(t.spans)
}

// hold reads the first of some ranges, and the following ones that fit in the slot with it.
func (t *Trainer) hold(ranges []vec.Range) error {
	var (
		taken []vec.Range
		spans []tensor.Span
		ends  []int // in spans, by range
		size  int64
	)
	for ; len(ranges) > 0; ranges = ranges[1:] {
		r := ranges[0]
		if r.Lo < 0 || r.Hi > t.layout.Params || slices.Contains(taken, r) {
			continue
		}
		more := t.window.AppendSpans(spans, r.Lo, r.Hi)
		if size = t.slot.place(more[len(spans):], size); size > t.slot.size && len(taken) > 0 {
			break
		}
		taken, spans, ends = append(taken, r), more, append(ends, len(more))
	}
	t.batch.upcoming = ranges
	if _, err := t.load(spans); err != nil {
		return err
	}
	start := 0
	for i, r := range taken {
		t.batch.held[r], start = spans[start:ends[i]], ends[i]
	}
	return nil
}

// flush empties the slot. It sends the moves in it, or the held ranges that have changed.
func (t *Trainer) flush() error {
	var spans []tensor.Span
	for r := range t.batch.changed {
		spans = append(spans, t.batch.held[r]...)
	}
	clear(t.batch.held)
	clear(t.batch.changed)
	if len(spans) == 0 {
		return t.sendAdd()
	}
	slices.SortFunc(spans, func(a, b tensor.Span) int { return cmp.Compare(a.At, b.At) })
	return t.store(spans)
}
