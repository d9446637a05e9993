package fragment

import (
	"fmt"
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

// Resident is Parameters that can have several ranges open.
type Resident interface {
	// Resident reports whether Open would now return [lo, hi) in place. The values then stay valid, and may be committed,
	// after other resident ranges have been opened.
	Resident(lo, hi int) bool
}

// Resident implements Resident.
func (Vector) Resident(int, int) bool { return true }

// Store runs the tasks of one peer. It is not safe for concurrent use.
type Store struct {
	// Split, if set, lets tasks on different resident fragments run in parallel. It calls run on ranges that cover
	// [0, n), and waits for them. It does not affect any result.
	Split func(n int, run func(lo, hi int))
	// Each, if set, replaces Split for large fragments. It calls run for each i below n, and waits. Calls that overlap
	// have different cores, also below n.
	Each func(n int, run func(core, i int))
	// Alloc, if set, returns an empty buffer of the given capacity for an ask or an answer. It may be called
	// concurrently.
	Alloc func(n int) []byte

	layout    Layout
	scales    [protocol.ScaleClasses][]scale // by group: for the next ask, or of the open one
	asks      []lastAsk                      // by fragment
	peaks     []float32                      // by fragment: the largest magnitude, at least 1; 0: not read yet
	baselines []baseline                     // by fragment
	moves     []vec.LatticeMove              // by fragment; nil: there is none
	spare     []vec.LatticeMove              // for reuse
	overlaps  bool                           // of the current Access
	access    uint64                         // calls of Run
	peak      float32                        // the largest of peaks at the start of Run
	runners   []*runner                      // by core
}

// NewStore returns a store for a model with the given number of parameters.
func NewStore(params int) *Store {
	l := NewLayout(params)
	s := &Store{
		layout: l, asks: make([]lastAsk, l.Count), peaks: make([]float32, l.Count), baselines: make([]baseline, l.Count),
		moves: make([]vec.LatticeMove, l.Count),
	}
	for class := range s.scales {
		s.scales[class] = make([]scale, groupsIn(params))
	}
	return s
}

// Run carries out the tasks as if in order. It opens each fragment once, in the order of their first tasks. It returns
// only errors of p: invalid data become a Fault. During a block, the tasks that an error has prevented have FaultBusy.
func (s *Store) Run(p Parameters, access protocol.Access) (protocol.Accessed, error) {
	done := protocol.Accessed{Number: access.Number, Outcomes: make([]protocol.Outcome, len(access.Tasks))}
	s.access++
	s.peak, s.overlaps = slices.Max(s.peaks), access.Overlaps
	if s.overlaps {
		for i := range done.Outcomes {
			done.Outcomes[i].Fault = protocol.FaultBusy
		}
	}
	visits := visitsOf(access.Tasks)
	if adder, ok := p.(Adder); ok && !s.overlaps {
		var err error
		if visits, err = s.addMoves(adder, visits, access.Tasks, done.Outcomes); err != nil {
			return done, err
		}
	}
	for len(visits) > 0 {
		n, err := s.open(p, visits)
		if err == nil {
			s.runTogether(visits[:n], access.Tasks, done.Outcomes)
			err = s.commit(p, visits[:n])
		}
		if err != nil {
			return done, err
		}
		visits = visits[n:]
	}
	return done, nil
}

// visit is the work on one fragment in an Access.
type visit struct {
	index   int
	tasks   []int // positions in the Access
	x       []float32
	changed bool
}

func visitsOf(tasks []protocol.Task) (visits []visit) {
	at := map[int]int{}
	for i, t := range tasks {
		if _, ok := at[t.Index]; !ok {
			at[t.Index], visits = len(visits), append(visits, visit{index: t.Index})
		}
		v := &visits[at[t.Index]]
		v.tasks = append(v.tasks, i)
	}
	return visits
}

// open opens the first fragment, and those after it that can be open at the same time. It returns their number.
func (s *Store) open(p Parameters, visits []visit) (n int, err error) {
	memory, ok := p.(Resident)
	resident := func(i int) bool { return memory.Resident(s.layout.Range(visits[i].index)) }
	for ; n == 0 || ok && n < len(visits) && resident(n) && (n > 1 || resident(0)); n++ {
		if visits[n].x, err = p.Open(s.layout.Range(visits[n].index)); err != nil {
			return n, fmt.Errorf("read fragment %d: %w", visits[n].index, err)
		}
	}
	return n, nil
}

// runTogether runs the tasks of open fragments. During a block it uses one core, because the trainer needs the others.
func (s *Store) runTogether(visits []visit, tasks []protocol.Task, outcomes []protocol.Outcome) {
	s.runners = append(s.runners, make([]*runner, max(len(visits)-len(s.runners), 0))...)
	work := func(core, i int) {
		if s.runners[core] == nil {
			s.runners[core] = &runner{Store: s}
		}
		v := &visits[i]
		for _, k := range v.tasks {
			outcomes[k] = s.runners[core].run(tasks[k], v.x)
			v.changed = v.changed || outcomes[k].Share != 0 && !s.overlaps
		}
	}
	size := s.layout.Size
	workRange := func(lo, hi int) {
		for i := divideUp(lo, size); i*size < hi; i++ {
			work(divideUp(lo, size), i)
		}
	}
	switch {
	case !s.overlaps && s.Each != nil && size >= largeSize/2:
		s.Each(len(visits), work)
	case !s.overlaps && s.Split != nil && len(visits) > 1:
		s.Split(len(visits)*size, workRange)
	default:
		workRange(0, len(visits)*size)
	}
}

func (s *Store) commit(p Parameters, visits []visit) error {
	for _, v := range visits {
		if len(s.moves[v.index]) == 0 {
			s.dropMove(v.index)
		}
		if !v.changed {
			continue
		}
		if err := p.Commit(v.index*s.layout.Size, v.x); err != nil {
			return fmt.Errorf("write fragment %d: %w", v.index, err)
		}
	}
	return nil
}

// buffer returns room for an ask or an answer. All have one size, so that any can be reused for the next.
func (s *Store) buffer() []byte {
	n := s.layout.MaxData(protocol.FragmentAsk, 0)
	if s.Alloc == nil {
		return make([]byte, 0, n)
	}
	return s.Alloc(n)
}
