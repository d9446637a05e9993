package sums

import (
	"io"
	"net"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/floats"
	"github.com/starling-ml/starling/internal/frame"
)

// download writes the instructions of a script, and its sums.
//
// Through shared memory, a script that has submitted a gradient gets the next sum as it arrives, before the commit.
// After Apply it gets the rest, and anew all that differs from what was committed.
type download struct {
	*script
	ended <-chan struct{} // closed when the script's messages end

	chunks [][]byte // of the sum that the script is getting; pinned, so that their addresses identify them
	bits   gradient.Bits
	sent   int // values of that sum
	slot   int // of the next message
}

// slotMessage passes a slot of the region to the script.
type slotMessage struct {
	Action string        `json:"action"`          // sum, or free for the slot of its oldest part
	First  int           `json:"first,omitempty"` // the index of the first value
	Bits   gradient.Bits `json:"bits,omitempty"`
	Shared place         `json:"shared,omitzero"`
	Last   bool          `json:"last,omitempty"` // of a committed sum; the script does not answer with free
}

// run returns when the conversation has ended. It ignores errors, because the reader sees a broken connection too.
func (d *download) run() {
	defer d.forget()
	for {
		select {
		case <-d.arrived:
			_ = d.sendEarly()
			_ = d.sendPieces()
		case i, open := <-d.Instructions():
			if !open {
				return
			}
			_ = d.instruct(i)
			d.forget()
			d.hub.unpin(i.Sum...)
		}
	}
}

func (d *download) forget() {
	d.hub.mu.Lock()
	defer d.hub.mu.Unlock()
	d.forgetLocked()
}

func (d *download) forgetLocked() {
	d.hub.pool.unpin(d.chunks...)
	d.chunks = nil
	d.sent = 0
}

func (d *download) instruct(i summing.Instruction) error {
	if i.Action == summing.Load {
		return d.writeState(i)
	}
	if d.region == nil || i.Action != summing.Apply {
		return d.writeWithBlob(i, i.Sum)
	}
	shape := i.Shape
	same := 0
	for same < len(d.chunks) && same < len(i.Sum) && isSame(d.chunks[same], i.Sum[same]) {
		same++
	}
	first := min(d.sent, same*summing.ChunkSize(shape)) / d.region.Values * d.region.Values
	for pending := []any{i}; first < shape.Size; first += d.region.Values {
		m, err := d.fill(shape, i.Sum, i.Bits, first)
		if err == nil {
			err = d.write(append(pending, m)...)
		}
		if err != nil {
			return err
		}
		pending = nil
	}
	return nil
}

func isSame(a, b []byte) bool { return &a[0] == &b[0] }

func (d *download) writeWithBlob(body any, blob [][]byte) error {
	head, err := frame.Head(body, sizeOf(blob))
	if err != nil {
		return err
	}
	return d.writeBuffers(append(net.Buffers{head}, blob...))
}

func sizeOf(parts [][]byte) (bytes uint64) {
	for _, part := range parts {
		bytes += uint64(len(part))
	}
	return bytes
}

// sendEarly sends what has arrived, except for the last slot. It stops before a value that is not finite, which may
// come from a faulty peer and must then not reach a script that goes on without a sum.
func (d *download) sendEarly() error {
	for d.region != nil && len(d.instructions) == 0 {
		shape := d.refresh()
		size, end := summing.ChunkSize(shape), d.sent+d.region.Values
		if end >= shape.Size || end > len(d.chunks)*size {
			return nil
		}
		for i := d.sent / size; i*size < end; i++ {
			if v := (gradient.Vector{Bits: d.bits, Data: d.chunks[i]}); !v.Finite(shape.Slice(i*size, size)) {
				return nil
			}
		}
		m, err := d.fill(shape, d.chunks, d.bits, d.sent)
		if err == nil {
			err = d.write(m)
		}
		if err != nil {
			return err
		}
		d.sent = end
	}
	return nil
}

// refresh adds the chunks that have arrived, or begins anew if they are those of another sum.
// It returns their shape, which is zero if there are none to send.
func (d *download) refresh() gradient.Shape {
	h := d.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.trainer != d.Conversation || len(d.instructions) > 0 {
		return gradient.Shape{}
	}
	chunks, shape, bits := h.machine.Arrived()
	if known := len(d.chunks); known > len(chunks) || known > 0 && !isSame(d.chunks[known-1], chunks[known-1]) {
		d.forgetLocked()
	}
	h.pool.pin(chunks[len(d.chunks):]...)
	d.chunks = append(d.chunks, chunks[len(d.chunks):]...)
	d.bits = bits
	return shape
}

// fill writes the values of a sum from first on to the next slot, as soon as the script has left that.
func (d *download) fill(shape gradient.Shape, sum [][]byte, bits gradient.Bits, first int) (slotMessage, error) {
	end, size := min(first+d.region.Values, shape.Size), summing.ChunkSize(shape)
	m := slotMessage{Action: "sum", First: first, Bits: bits, Last: end == shape.Size}
	select {
	case d.credit <- struct{}{}:
	case <-d.ended:
		return m, io.ErrClosedPipe
	}
	if m.Last { // the script's next message shows that it has taken this one
		d.returnCredit()
	}
	m.Shared.Offset = d.slot * d.region.slotBytes()
	d.slot = (d.slot + 1) % slots
	for at := first; at < end; {
		chunk, skipped := shape.Slice(at/size*size, size), at%size
		part := chunk.Slice(skipped, end-at)
		data := sum[at/size][chunk.Slice(0, skipped).Bytes(bits):][:part.Bytes(bits)]
		room := d.region.Buffer[m.Shared.Offset+m.Shared.Bytes:]
		if d.region.Plain {
			values, _ := floats.View(room) // a slot is aligned
			gradient.Decode(values[:part.Size], part, gradient.Vector{Bits: bits, Data: data})
			m.Shared.Bytes += 4 * part.Size
		} else {
			m.Shared.Bytes += copy(room, data)
		}
		at += part.Size
	}
	return m, nil
}
