package fragment

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// runner carries out one task at a time. A task changes only what the store holds for its own fragment.
type runner struct {
	*Store
	lattice  vec.Lattice
	padded   [vec.LatticeValues]float32 // the last group of the model, if it is short
	scratch  [vec.LatticeValues]float32
	codes    [vec.LatticeBytes]byte
	records  []record
	progress []progress
}

// run carries out a task. During a block the trainer may change x at any time, and may hold other values in it for a
// while. That does not affect the mean that an exchange keeps, but it rules out a baseline and a report of divergence.
func (s *runner) run(t protocol.Task, x []float32) protocol.Outcome {
	if !s.overlaps {
		return s.dispatch(t, x)
	}
	movesPlainly := (t.Op == protocol.OpAnswer || t.Op == protocol.OpApply) && t.Gain <= 1
	if movesPlainly || t.Op == protocol.OpEncode {
		if out := s.dispatch(t, x); out.Fault == 0 {
			return out
		}
	}
	return protocol.Outcome{Fault: protocol.FaultBusy}
}

func (s *runner) dispatch(t protocol.Task, x []float32) protocol.Outcome {
	switch t.Op {
	case protocol.OpEncode:
		return s.encode(t, x)
	case protocol.OpAnswer:
		return s.answer(t, x)
	case protocol.OpApply:
		return s.apply(t, x)
	case protocol.OpRead:
		return s.read(t, x)
	case protocol.OpMove:
		return s.moveLater(t.Index, x)
	case protocol.OpRound:
		return s.round(t, x)
	case protocol.OpWrite:
		return s.write(t, x)
	case protocol.OpCheck:
		return s.check(t.Index, x, vec.Peak(x))
	case protocol.OpHash:
		return protocol.Outcome{Hash: Hash(x)}
	}
	panic(fmt.Sprintf("fragment: unknown operation %d", t.Op))
}

const (
	// MaxGrowth bounds a magnitude relative to the largest one seen before, as in the whole-model recipes.
	MaxGrowth = health.MaxGrowth
	// OutOfBounds describes protocol.FaultDiverged.
	OutOfBounds = health.OutOfBounds
)

// check records the peak of a fragment, or reports that training has diverged. No values leave a peer without it.
func (s *Store) check(index int, x []float32, peak float32) protocol.Outcome {
	before := s.peaks[index]
	if peak <= MaxGrowth || peak <= math.MaxFloat32 && (before == 0 || peak <= MaxGrowth*max(before, s.peak)) {
		s.peaks[index] = max(peak, 1)
		return protocol.Outcome{}
	}
	lo, _ := s.layout.Range(index)
	at := health.Worst(x, peak)
	return protocol.Outcome{Fault: protocol.FaultDiverged, At: lo + max(at, 0)} // with a gain, peak is not in x
}

func (s *Store) scalesOf(class, index int) []scale {
	lo, hi := s.layout.Range(index)
	return s.scales[class][groupsIn(lo):groupsIn(hi)]
}

// group returns group g of x. A short group is a copy, padded with zeros.
func (s *runner) group(x []float32, g int) *[vec.LatticeValues]float32 {
	x = x[g*vec.LatticeValues:]
	if len(x) >= vec.LatticeValues {
		return (*[vec.LatticeValues]float32)(x)
	}
	clear(s.padded[copy(s.padded[:], x):])
	return &s.padded
}

const hashOffset, hashPrime = 14695981039346656037, 1099511628211

// Hash is FNV-1a over 32-bit words. It tells models apart, and does not resist an attacker.
func Hash(x []float32) uint64 {
	sum := uint64(hashOffset)
	for _, v := range x {
		sum = (sum ^ uint64(math.Float32bits(v))) * hashPrime
	}
	return sum
}
