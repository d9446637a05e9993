package fragment

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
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
	// Resident reports whether Open returns [lo, hi) in place. The values then stay valid, and may be committed, after
	// other resident ranges have been opened.
	Resident(lo, hi int) bool
}

// Resident implements Resident.
func (Vector) Resident(int, int) bool { return true }

// Store runs the tasks of one peer. It is not safe for concurrent use.
type Store struct {
	// Split, if set, lets tasks on different resident fragments run in parallel. It calls run on ranges that cover
	// [0, n), and waits for them. It does not affect any result.
	Split func(n int, run func(lo, hi int))

	layout    Layout
	scales    [protocol.ScaleClasses][]scale // by group: for the next ask, or of the open one
	classes   []int                          // by fragment: of the last ask
	peaks     []float32                      // by fragment: the largest magnitude, at least 1; 0: not read yet
	baselines []baseline                     // by fragment
	access    uint64                         // calls of Run
	peak      float32                        // the largest of peaks at the start of Run
	own       runner
}

// NewStore returns a store for a model with the given number of parameters.
func NewStore(params int) *Store {
	l := NewLayout(params)
	s := &Store{
		layout: l, classes: make([]int, l.Count), peaks: make([]float32, l.Count), baselines: make([]baseline, l.Count),
	}
	for class := range s.scales {
		s.scales[class] = make([]scale, groupsIn(params))
	}
	s.own.Store = s
	return s
}

// Run carries out the tasks as if in order. It returns only errors of p: invalid data become a Fault.
func (s *Store) Run(p Parameters, access protocol.Access) (protocol.Accessed, error) {
	done := protocol.Accessed{Number: access.Number, Outcomes: make([]protocol.Outcome, len(access.Tasks))}
	s.access++
	s.peak = slices.Max(s.peaks)
	for tasks, outcomes := access.Tasks, done.Outcomes; len(tasks) > 0; {
		n := s.independent(p, tasks)
		if err := s.runTogether(p, tasks[:n], outcomes); err != nil {
			return done, err
		}
		tasks, outcomes = tasks[n:], outcomes[n:]
	}
	return done, nil
}

// independent returns how many tasks from the first on may run in parallel, and at least 1.
func (s *Store) independent(p Parameters, tasks []protocol.Task) int {
	memory, ok := p.(Resident)
	if !ok || s.Split == nil {
		return 1
	}
	seen := make([]bool, s.layout.Count)
	for i, t := range tasks {
		if seen[t.Index] || !memory.Resident(s.layout.Range(t.Index)) {
			return max(i, 1)
		}
		seen[t.Index] = true
	}
	return len(tasks)
}

// runTogether opens the fragments of independent tasks, runs the tasks, and commits the fragments that changed.
func (s *Store) runTogether(p Parameters, tasks []protocol.Task, outcomes []protocol.Outcome) (err error) {
	values := make([][]float32, len(tasks))
	for i, t := range tasks {
		if values[i], err = p.Open(s.layout.Range(t.Index)); err != nil {
			return fmt.Errorf("read fragment %d: %w", t.Index, err)
		}
	}
	if len(tasks) == 1 {
		outcomes[0] = s.own.run(tasks[0], values[0])
	} else {
		s.Split(len(tasks)*s.layout.Size, func(lo, hi int) {
			r := &s.own
			if lo > 0 {
				r = &runner{Store: s}
			}
			for i := divideUp(lo, s.layout.Size); i*s.layout.Size < hi; i++ {
				outcomes[i] = r.run(tasks[i], values[i])
			}
		})
	}
	for i, t := range tasks {
		if outcomes[i].Share == 0 {
			continue
		}
		if err := p.Commit(t.Index*s.layout.Size, values[i]); err != nil {
			return fmt.Errorf("write fragment %d: %w", t.Index, err)
		}
	}
	return nil
}
