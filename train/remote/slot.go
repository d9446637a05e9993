package remote

import (
	"bytes"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
)

// These bound the elements of one read or write message. They are multiples of every element size.
const (
	slotBytes       = 4 << 20
	deviceSlotBytes = 16 << 20 // each read waits for the device, so most turns should need only one
)

// slot moves spans to and from a copied or sent client that trains in place. Neither side has a buffer for the model.
type slot struct {
	link   *link
	layout tensor.Layout
	size   int64
	shared []byte // nil: elements travel as blobs
	packed []byte // the spans in use, in shared if they fit
	large  []byte // for spans that do not
}

func newSlot(t *Trainer) *slot {
	s := &slot{link: t.link, layout: t.layout, size: slotBytes}
	if t.Asynchronous() {
		s.size = deviceSlotBytes
	}
	return s
}

// place positions spans one after the other from an offset on, each aligned to its type, and returns their end.
func (s *slot) place(spans []tensor.Span, end int64) int64 {
	for i, span := range spans {
		size := int64(s.layout.Specs[span.Tensor].Type.Size())
		spans[i].At = (end + size - 1) / size * size
		end = s.layout.End(spans[i])
	}
	return end
}

// pack places spans and returns a buffer for them.
func (s *slot) pack(spans []tensor.Span) []byte {
	end := s.place(spans, 0)
	if end <= int64(len(s.shared)) {
		s.packed = s.shared[:end]
	} else {
		s.large = slices.Grow(s.large[:0], int(end))[:end]
		s.packed = s.large
	}
	return s.packed
}

// isShared reports whether data lie in the shared memory already.
func (s *slot) isShared(data []byte) bool { return len(s.shared) > 0 && &data[0] == &s.shared[0] }

// transfer calls move for every slotful of the packed buffer in which parts of spans lie, with those parts.
func (s *slot) transfer(spans []tensor.Span, move func([]tensor.Span, []byte) error) error {
	for from := int64(0); from < int64(len(s.packed)); from += s.size {
		var parts []tensor.Span
		end := from
		for _, span := range spans {
			size := int64(s.layout.Specs[span.Tensor].Type.Size())
			if lo, hi := max(span.At, from), min(s.layout.End(span), from+s.size); lo < hi {
				span.Start += int((lo - span.At) / size)
				span.Count, span.At, end = int((hi-lo)/size), lo-from, hi
				parts = append(parts, span)
			}
		}
		if len(parts) == 0 {
			continue
		}
		if err := move(parts, s.packed[from:end]); err != nil {
			return err
		}
	}
	return nil
}

func (s *slot) read(spans []tensor.Span, data []byte) error {
	request := Message{Kind: "read", Spans: spans, Bytes: int64(len(data))}
	if s.shared == nil {
		return s.link.askInto(request, &sink{kind: "given", size: request.Bytes, w: bytes.NewBuffer(data[:0])})
	}
	var err error
	if s.link.duringStep {
		err = s.link.askReader(request)
	} else {
		err = s.link.askInto(request, &sink{kind: "given"})
	}
	if !s.isShared(data) {
		copy(data, s.shared)
	}
	return err
}

func (s *slot) write(spans []tensor.Span, data []byte) error {
	request := Message{Kind: "write", Spans: spans, Bytes: int64(len(data))}
	if s.shared == nil {
		request.Blob = data
	}
	if !s.isShared(data) {
		copy(s.shared, data)
	}
	return s.link.askInto(request, &sink{kind: "taken"})
}
