package fragment

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// This file keeps the moves that were determined during a block until its end.

// Adder is Parameters that can be moved without being read, which saves copying them from a device and back.
type Adder interface {
	// Add moves the values [lo, hi), and does not retain m. If it reports false, it has changed nothing, and the store
	// uses Open and Commit instead.
	Add(lo, hi int, m vec.LatticeMove) (bool, error)
}

// postpone keeps a share of the differences in s.records for OpMove.
func (s *runner) postpone(index int, share float32) {
	s.dropMove(index)
	if share == 0 || !slices.ContainsFunc(s.records, func(r record) bool { return r.tag == tagDiff }) {
		return
	}
	var m vec.LatticeMove
	if n := len(s.spare) - 1; n >= 0 {
		m, s.spare = s.spare[n], s.spare[:n]
	}
	m = slices.Grow(m[:0], len(s.records))[:len(s.records)]
	for g, r := range s.records {
		m[g].Factor = 0
		if r.tag == tagDiff {
			m[g].Factor = share * r.scale.step()
			m[g].Diff = *nibbles(r.body)
		}
	}
	s.moves[index] = m
}

// moveLater carries out OpMove. The move is empty if the driver has replaced the store since it was determined.
func (s *runner) moveLater(index int, x []float32) protocol.Outcome {
	m := s.moves[index]
	if len(m) == 0 {
		return protocol.Outcome{}
	}
	for g := range m {
		if m[g].Factor == 0 {
			continue
		}
		group := s.group(x, g)
		vec.LatticeAdd(group, &m[g].Diff, m[g].Factor)
		if group == &s.padded {
			copy(x[g*vec.LatticeValues:], group[:])
		}
	}
	s.moves[index] = m[:0]
	return protocol.Outcome{Share: 1}
}

func (s *Store) dropMove(index int) {
	if m := s.moves[index]; m != nil {
		s.spare = append(s.spare, m)
		s.moves[index] = nil
	}
}

// addMoves completes the visits that consist of one OpMove, as far as p can add them, and returns the others.
func (s *Store) addMoves(p Adder, visits []visit, tasks []protocol.Task, outcomes []protocol.Outcome) ([]visit, error) {
	var others []visit
	for _, v := range visits {
		first := v.tasks[0]
		if len(v.tasks) > 1 || tasks[first].Op != protocol.OpMove {
			others = append(others, v)
			continue
		}
		lo, hi := s.layout.Range(v.index)
		switch added, err := p.Add(lo, hi, s.moves[v.index]); {
		case err != nil:
			return nil, fmt.Errorf("move fragment %d: %w", v.index, err)
		case !added:
			others = append(others, v)
		case len(s.moves[v.index]) > 0:
			outcomes[first].Share = 1
			s.dropMove(v.index)
		}
	}
	return others, nil
}
