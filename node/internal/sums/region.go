package sums

import (
	"fmt"

	"github.com/starling-ml/starling/internal/batches/gradient"
	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/frame"
	"github.com/starling-ml/starling/internal/shm"
)

// passage says how a script wants to pass its vectors through shared memory.
type passage struct {
	Values int  `json:"values"` // in each message about a sum
	Plain  bool `json:"plain"`  // all values are in float32, and the agent codes them
}

const (
	// slots is the number of messages whose values can be under way at once.
	slots = 4
	// maxSlotValues bounds passage.Values.
	maxSlotValues = 1 << 22
	// A region takes at most one part in spareFactor of the free memory. A loader's workers die if they find none.
	spareFactor = 4
)

func (p passage) valid() bool {
	return p.Values > 0 && p.Values <= maxSlotValues && p.Values%gradient.Block == 0
}

func (p passage) slotBytes() int { return 4 * p.Values }

// region is the memory through which vectors pass. The script writes to it during a task, and the agent otherwise. The
// machine never refers to it, so nothing that a script does there changes a chunk that the agent has taken.
type region struct {
	passage
	*shm.Memory
}

// place names some bytes of a region.
type place struct {
	Offset int `json:"offset"`
	Bytes  int `json:"bytes"`
}

func (r *region) at(p place) ([]byte, error) {
	if r == nil {
		return nil, fmt.Errorf("%w: it has an offset, but no shared memory", ErrRequest)
	}
	isInside := p.Offset >= 0 && p.Bytes >= 0 && p.Offset <= len(r.Buffer) && p.Bytes <= len(r.Buffer)-p.Offset
	if !isInside || p.Offset%4 != 0 {
		return nil, fmt.Errorf("%w: %d bytes at offset %d are not aligned values within the %d of its shared memory",
			ErrRequest, p.Bytes, p.Offset, len(r.Buffer))
	}
	return r.Buffer[p.Offset:][:p.Bytes], nil
}

// share offers the script a region, and sets s.region if the script has mapped it. Its file is gone afterwards.
func (s *script) share(p passage) error {
	if !p.valid() {
		return fmt.Errorf("%w: it asks for shared memory for %d values", ErrRequest, p.Values)
	}
	memory := s.allocate(int64(slots * p.slotBytes()))
	if memory == nil {
		return nil
	}
	s.region = &region{passage: p, Memory: memory}
	err := s.write(map[string]any{"action": "map", "path": memory.Path, "bytes": len(memory.Buffer)})
	var answer struct{ Mapped bool }
	if err == nil {
		_, err = frame.ReadHead(s.in, &answer, maxBody)
	}
	if err != nil || !answer.Mapped {
		s.release()
		return err
	}
	return memory.Unlink()
}

// allocate returns nil if there is too little room. The vectors then pass through the socket.
func (s *script) allocate(size int64) *shm.Memory {
	folder := shm.Folder(s.folder)
	if free, known := disk.Free(folder); known && free < spareFactor*size {
		return nil
	}
	memory, err := shm.New(folder, size, s.hub.ctx.Done())
	if err != nil {
		return nil
	}
	return memory
}

func (s *script) release() {
	if s.region != nil {
		_ = s.region.Release() // it fails only if another process has removed the file
		s.region = nil
	}
}
