package remote

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

const (
	// recordBytes is the size of one group in an add message: a factor in float32, and a signed byte for each value.
	recordBytes = 4 + vec.LatticeValues
	// addsPerModel is the least number of messages that would move all parameters. It bounds the memory on a device.
	addsPerModel = 12
)

// Add implements fragment.Adder. It works in a Batch, before its first Commit, for float32 parameters on the device
// of a client with a reader. On the host, a read and a write are as fast.
func (t *Trainer) Add(lo, hi int, m vec.LatticeMove) (bool, error) {
	b := &t.batch
	size := int64(len(m)) * recordBytes
	if !t.hello.Reader || !t.Asynchronous() || b.held == nil || len(b.changed) > 0 || size > t.slot.size {
		return false, nil
	}
	spans := t.window.AppendSpans(nil, lo, hi)
	needsConversion := func(s tensor.Span) bool {
		spec := t.layout.Specs[s.Tensor]
		return spec.Type != tensor.F32 || spec.Policy != tensor.Average
	}
	if slices.ContainsFunc(spans, needsConversion) {
		return false, nil
	}
	b.upcoming = slices.DeleteFunc(b.upcoming, func(r vec.Range) bool { return r == vec.Range{Lo: lo, Hi: hi} })
	if len(m) == 0 {
		return true, nil
	}
	clear(b.held) // the records overwrite them
	t.opened = [2]int{}
	if b.add.Bytes+size > min(t.slot.size, int64(t.layout.Params/addsPerModel)) {
		if err := t.sendAdd(); err != nil {
			return false, err
		}
	}
	at := b.add.Bytes / recordBytes * vec.LatticeValues
	for _, s := range spans {
		s.At = at
		at += int64(s.Count)
		b.add.Spans = append(b.add.Spans, s)
	}
	for g := range m {
		record := t.slot.shared[b.add.Bytes:]
		factor := m[g].Unpack((*[vec.LatticeValues]byte)(record[4:]))
		binary.LittleEndian.PutUint32(record, math.Float32bits(factor))
		b.add.Bytes += recordBytes
	}
	return true, nil
}

// sendAdd sends the moves that the slot holds, if any.
func (t *Trainer) sendAdd() error {
	request := t.batch.add
	if request.Bytes == 0 {
		return nil
	}
	t.batch.add = Message{}
	t.changed = true
	t.written = append(t.written, request.Spans...)
	request.Kind = "add"
	return t.explain(t.link.askInto(request, &sink{kind: "taken"}))
}
