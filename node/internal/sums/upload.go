package sums

import (
	"fmt"
	"io"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/internal/floats"
)

// upload cuts the vector of a task into the machine's chunks as it arrives. The last one waits for the submit.
type upload struct {
	shape gradient.Shape
	bits  gradient.Bits // 0 until the first bytes

	first  int    // the first value of the current chunk
	chunk  []byte // its pinned buffer, or nil before its first bytes
	filled int    // bytes of that
	taken  int    // values of that, if the agent codes them

	hasExcess   bool // the script has sent more than a vector
	hasOverflow bool // a gradient in shared memory is not finite
}

func (u *upload) chunkShape() gradient.Shape {
	return u.shape.Slice(u.first, summing.ChunkSize(u.shape))
}

func (u *upload) isFull() bool { return u.chunk != nil && u.filled == len(u.chunk) }

func (u *upload) isComplete() bool { return u.isFull() && u.first+u.chunkShape().Size == u.shape.Size }

// last returns the last chunk, or nil if the vector has another length than it should.
func (u *upload) last() []byte {
	if !u.isComplete() || u.hasExcess {
		return nil
	}
	return u.chunk
}

func (s *script) resetUpload() {
	s.hub.unpin(s.upload.chunk)
	s.upload = upload{shape: s.upload.shape}
}

// openChunk makes sure that the upload has a chunk.
func (s *script) openChunk() {
	u := &s.upload
	if u.bits == 0 {
		u.bits = s.taskBits()
	}
	if u.chunk == nil {
		u.chunk = s.hub.buffer(u.chunkShape().Bytes(u.bits))
	}
}

// passChunk gives the machine a full chunk, unless that is the last.
func (s *script) passChunk() {
	u := &s.upload
	if !u.isFull() || u.isComplete() {
		return
	}
	s.Tell(summing.Part{Data: u.chunk})
	s.hub.unpin(u.chunk)
	u.first += u.chunkShape().Size
	u.chunk = nil
	u.filled = 0
	u.taken = 0
}

// takeCoded reads some bytes in the task's code.
func (s *script) takeCoded(in io.Reader, size int) error {
	u := &s.upload
	for size > 0 && !u.isComplete() {
		s.openChunk()
		n, err := io.ReadFull(in, u.chunk[u.filled:min(u.filled+size, len(u.chunk))])
		if err != nil {
			return err
		}
		u.filled += n
		size -= n
		if coded := codedPart(u.chunkShape()); u.isFull() && s.region != nil {
			v := gradient.Vector{Bits: u.bits, Data: u.chunk[:coded.Bytes(u.bits)]}
			u.hasOverflow = u.hasOverflow || !v.Finite(coded)
		}
		s.passChunk()
	}
	u.hasExcess = u.hasExcess || size > 0
	_, err := io.CopyN(io.Discard, in, int64(size))
	return err
}

// takePlain codes some values in float32. It multiplies those that may be rounded by a factor.
func (s *script) takePlain(data []byte, factor float32) error {
	u := &s.upload
	values, _ := floats.View(data) // region.at has checked the alignment
	endsInBlock := len(values)%gradient.Block != 0 && u.first+u.taken+len(values) < u.shape.Coded
	if len(data)%4 != 0 || endsInBlock {
		return fmt.Errorf("%w: %d bytes in shared memory are not whole blocks of values", ErrRequest, len(data))
	}
	for len(values) > 0 && !u.isComplete() {
		s.openChunk()
		shape := u.chunkShape().Slice(u.taken, len(values))
		room, codedBytes := u.chunk[u.filled:][:shape.Bytes(u.bits)], codedPart(shape).Bytes(u.bits)
		isFinite := gradient.EncodeScaled(room[:codedBytes], values[:shape.Coded], factor, u.bits)
		copy(room[codedBytes:], floats.Bytes(values[shape.Coded:]))
		u.hasOverflow = u.hasOverflow || !isFinite
		u.filled += len(room)
		u.taken += shape.Size
		values = values[shape.Size:]
		s.passChunk()
	}
	u.hasExcess = u.hasExcess || len(values) > 0
	return nil
}

// codedPart leaves out the figures, such as a loss, which may be infinite without a fault.
func codedPart(s gradient.Shape) gradient.Shape { return gradient.Shape{Size: s.Coded, Coded: s.Coded} }
