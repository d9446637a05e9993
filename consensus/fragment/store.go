package fragment

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Parameters gives access to a model's parameter vector, one range at a time.
type Parameters interface {
	// Open returns the values [lo, hi), in place or as a copy. They are valid until the next Open.
	Open(lo, hi int) ([]float32, error)
	// Commit stores the values from the last Open, which the caller has changed.
	Commit(lo int, x []float32) error
}

// Vector is the Parameters of a slice.
type Vector []float32

// Open implements Parameters.
func (v Vector) Open(lo, hi int) ([]float32, error) { return v[lo:hi], nil }

// Commit implements Parameters.
func (Vector) Commit(int, []float32) error { return nil }

// Store runs the tasks of one peer. It is not safe for concurrent use.
type Store struct {
	layout  Layout
	scales  [protocol.ScaleClasses][]scale // by block: for the next ask, or of the open one
	classes []int                          // by fragment: of the last ask
	peaks   []float32                      // by fragment: the largest magnitude, at least 1; 0: not read yet
	anchors []anchor                       // by fragment
	access  uint64                         // calls of Run

	// These are reused by every task.
	lattice  vec.Lattice
	padded   [vec.LatticeValues]float32 // the last block of the model, if it is short
	scratch  [vec.LatticeValues]float32
	records  []record
	progress []progress
}

// NewStore returns a store for a model with the given number of parameters.
func NewStore(params int) *Store {
	l := NewLayout(params)
	return &Store{
		layout: l, classes: make([]int, l.Count), peaks: make([]float32, l.Count), anchors: make([]anchor, l.Count),
	}
}

// Run carries out the tasks in order. It returns only errors of p: invalid data become a Fault.
func (s *Store) Run(p Parameters, access protocol.Access) (protocol.Accessed, error) {
	done := protocol.Accessed{Number: access.Number, Outcomes: make([]protocol.Outcome, len(access.Tasks))}
	s.access++
	for i, t := range access.Tasks {
		lo, hi := s.layout.Range(t.Index)
		x, err := p.Open(lo, hi)
		if err != nil {
			return done, fmt.Errorf("read fragment %d: %w", t.Index, err)
		}
		done.Outcomes[i] = s.run(t, x)
		if done.Outcomes[i].Share == 0 {
			continue
		}
		if err := p.Commit(lo, x); err != nil {
			return done, fmt.Errorf("write fragment %d: %w", t.Index, err)
		}
	}
	return done, nil
}

func (s *Store) run(t protocol.Task, x []float32) protocol.Outcome {
	switch t.Op {
	case protocol.OpEncode:
		return s.encode(t, x)
	case protocol.OpAnswer:
		return s.answer(t, x)
	case protocol.OpApply:
		return s.apply(t, x)
	case protocol.OpRead:
		return s.read(t.Index, x)
	case protocol.OpWrite:
		return s.write(t, x)
	case protocol.OpCheck:
		return s.check(t.Index, x, vec.Peak(x))
	case protocol.OpHash:
		return protocol.Outcome{Hash: hash(x)}
	}
	panic(fmt.Sprintf("fragment: unknown operation %d", t.Op))
}

// MaxGrowth bounds a magnitude relative to the largest one seen before, as in the whole-model recipes.
const MaxGrowth = 100

// check records the peak of a fragment, or reports that training has diverged. No values leave a peer without it.
func (s *Store) check(index int, x []float32, peak float32) protocol.Outcome {
	if peak <= MaxGrowth || peak <= math.MaxFloat32 && (s.peaks[index] == 0 || peak <= MaxGrowth*slices.Max(s.peaks)) {
		s.peaks[index] = max(peak, 1)
		return protocol.Outcome{}
	}
	lo, _ := s.layout.Range(index)
	at := slices.IndexFunc(x, func(v float32) bool { return v != v || max(v, -v) == peak })
	return protocol.Outcome{Fault: protocol.FaultDiverged, At: lo + max(at, 0)} // with a gain, peak is not in x
}

func (s *Store) read(index int, x []float32) protocol.Outcome {
	out := s.check(index, x, vec.Peak(x))
	if out.Fault == 0 {
		out.Data = make([]byte, 4*len(x))
		for i, v := range x {
			binary.LittleEndian.PutUint32(out.Data[4*i:], math.Float32bits(v))
		}
	}
	return out
}

func (s *Store) write(t protocol.Task, x []float32) protocol.Outcome {
	peak := peakOf(t.Data)
	switch {
	case len(t.Data) != 4*len(x) || !(peak <= math.MaxFloat32):
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	case t.Limit > 0 && float64(peak) > t.Limit && float64(peak) > t.Limit*float64(vec.Peak(x)):
		return protocol.Outcome{Fault: protocol.FaultExploded}
	}
	for i := range x {
		x[i] = floatAt(t.Data, i)
	}
	s.peaks[t.Index] = max(peak, 1)
	s.anchors[t.Index] = anchor{}
	for class := range s.scales {
		clear(s.scalesOf(class, t.Index))
	}
	return protocol.Outcome{Share: 1}
}

func (s *Store) scalesOf(class, index int) []scale {
	if s.scales[class] == nil {
		s.scales[class] = make([]scale, blocksIn(s.layout.Params))
	}
	lo, hi := s.layout.Range(index)
	return s.scales[class][blocksIn(lo):blocksIn(hi)]
}

// block returns block b of x. A short block is a copy, padded with zeros.
func (s *Store) block(x []float32, b int) *[vec.LatticeValues]float32 {
	x = x[b*vec.LatticeValues:]
	if len(x) >= vec.LatticeValues {
		return (*[vec.LatticeValues]float32)(x)
	}
	clear(s.padded[copy(s.padded[:], x):])
	return &s.padded
}

// hash is FNV-1a over 32-bit words. It tells models apart, and does not resist an attacker.
func hash(x []float32) uint64 {
	sum := uint64(14695981039346656037)
	for _, v := range x {
		sum = (sum ^ uint64(math.Float32bits(v))) * 1099511628211
	}
	return sum
}

func floatAt(data []byte, i int) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
}

// peakOf is vec.Peak for encoded values.
func peakOf(data []byte) float32 {
	peak := uint32(0)
	for ; len(data) >= 4; data = data[4:] {
		peak = max(peak, binary.LittleEndian.Uint32(data)&math.MaxInt32)
	}
	return math.Float32frombits(peak)
}
