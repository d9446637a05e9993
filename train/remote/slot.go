package remote

import (
	"bytes"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
)

// slotBytes bounds the elements of one read or write message. It is a multiple of every element size.
const slotBytes = 4 << 20

// slot moves spans to and from a copied or sent client that trains in place. Neither side has a buffer for the model.
type slot struct {
	link   *link
	layout tensor.Layout
	shared []byte // nil: elements travel as blobs
	packed []byte // the spans in use, which may be longer than slotBytes
}

// pack positions spans one after the other, each aligned to its type, and returns a buffer for them.
func (s *slot) pack(spans []tensor.Span) []byte {
	end := int64(0)
	for i, span := range spans {
		size := int64(s.layout.Specs[span.Tensor].Type.Size())
		spans[i].At = (end + size - 1) / size * size
		end = s.layout.End(spans[i])
	}
	s.packed = slices.Grow(s.packed[:0], int(end))[:end]
	return s.packed
}

// transfer calls move for every slotBytes of the packed buffer, with the parts of spans that lie in them.
func (s *slot) transfer(spans []tensor.Span, move func([]tensor.Span, []byte) error) error {
	for from := int64(0); from < int64(len(s.packed)); from += slotBytes {
		var parts []tensor.Span
		end := from
		for _, span := range spans {
			size := int64(s.layout.Specs[span.Tensor].Type.Size())
			if lo, hi := max(span.At, from), min(s.layout.End(span), from+slotBytes); lo < hi {
				span.Start += int((lo - span.At) / size)
				span.Count, span.At, end = int((hi-lo)/size), lo-from, hi
				parts = append(parts, span)
			}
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
	err := s.link.askInto(request, &sink{kind: "given"})
	copy(data, s.shared)
	return err
}

func (s *slot) write(spans []tensor.Span, data []byte) error {
	request := Message{Kind: "write", Spans: spans, Bytes: int64(len(data))}
	if s.shared == nil {
		request.Blob = data
	}
	copy(s.shared, data)
	return s.link.askInto(request, &sink{kind: "taken"})
}
