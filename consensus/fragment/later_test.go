package fragment

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// adding is a vector that adds moves itself, and whose values from limit on cannot be opened.
type adding struct {
	values Vector
	limit  int
}

func (a adding) Open(lo, hi int) ([]float32, error) {
	if hi > a.limit {
		return nil, errors.New("not readable")
	}
	return a.values.Open(lo, hi)
}

func (adding) Commit(int, []float32) error { return nil }

func (a adding) Add(lo, hi int, m vec.LatticeMove) (bool, error) {
	for i := lo; i < hi; i++ {
		a.values[i] += m.At(i - lo)
	}
	return true, nil
}

func TestAnAddedMoveEqualsAWrittenOneAndNeedsNoRead(t *testing.T) {
	const params, last = 3000, 5 // its second group is short
	run := func(s *Store, p Parameters, op protocol.Op, data []byte) []byte {
		task := protocol.Task{Op: op, Index: last, Data: data, Share: 0.5, Limit: 1e9}
		done, err := s.Run(p, protocol.Access{Tasks: []protocol.Task{task}, Overlaps: op != protocol.OpMove})
		if err != nil || done.Outcomes[0].Fault != 0 {
			t.Fatalf("operation %d: %v, %+v", op, err, done)
		}
		return done.Outcomes[0].Data
	}
	moved := func(wrap func(Vector) Parameters) Vector {
		x, y, random := make(Vector, params), make(Vector, params), rand.New(rand.NewPCG(1, 1))
		for i := range y {
			y[i] = random.Float32() / 100
		}
		asking, answering := NewStore(params), NewStore(params)
		for range 2 { // the first exchange finds the scales
			run(asking, x, protocol.OpApply, run(answering, y, protocol.OpAnswer, run(asking, x, protocol.OpEncode, nil)))
			run(asking, wrap(x), protocol.OpMove, nil)
		}
		run(asking, wrap(x), protocol.OpMove, nil) // a move applies once
		return x
	}
	written := moved(func(x Vector) Parameters { return x })
	added := moved(func(x Vector) Parameters { return adding{values: x} })
	if vec.Peak(written) == 0 || !slices.Equal(written, added) {
		t.Errorf("the results are %v apart, after a move of %v", vec.Distance(written, added), vec.Peak(written))
	}
}

func TestAFailedReadDuringABlockLeavesOnlyTheRemainingTasksToTheTurn(t *testing.T) {
	tasks := []protocol.Task{{Op: protocol.OpEncode, Index: 0}, {Op: protocol.OpEncode, Index: 1}}
	done, err := NewStore(2048).Run(adding{make(Vector, 2048), 256}, protocol.Access{Tasks: tasks, Overlaps: true})
	if err == nil || done.Outcomes[0].Data == nil || done.Outcomes[1].Fault != protocol.FaultBusy {
		t.Errorf("%v, %+v", err, done)
	}
}
