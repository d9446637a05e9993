// Package fragment reads and changes parameters for recipe trickle, one fragment at a time. The state machine decides
// what to do and never sees a parameter. A [Store] carries out its tasks on [Parameters] that live elsewhere, and
// keeps three bytes for every 256 of them. It keeps up to an eighth of a model for moves that wait for the end of a
// block, and a slow peer keeps as much to measure its progress; see baseline.go.
//
// docs/reference/PROTOCOL.md has the formats of an ask, an answer, a part and a patch.
package fragment

import (
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Layout divides a model into fragments. It depends only on the number of parameters, so all peers derive the same.
type Layout struct {
	Params int
	Size   int // values in every fragment but the last; a multiple of vec.LatticeValues
	Count  int // at most protocol.MaxFragments
}

const (
	// smallSize is the size below which headers would take a large share of a message.
	smallSize = 1 << 12
	// largeSize is the preferred size: it fits a processor's cache, and an ask takes 55 ms at 20 Mbit/s.
	largeSize = 1 << 18
	// smallCount is the most fragments that a small model has.
	smallCount = 32
)

// NewLayout returns the layout of a model with at least one parameter. Small models have 8 to 32 fragments, so that
// most are free while some are in an exchange.
func NewLayout(params int) Layout {
	size := max(min(divideUp(params, 8), smallSize), min(divideUp(params, smallCount), largeSize),
		divideUp(params, protocol.MaxFragments), 1)
	size = groupsIn(size) * vec.LatticeValues
	return Layout{Params: params, Size: size, Count: divideUp(params, size)}
}

// Large reports whether the model has more fragments than a small one, which is from about 8 million parameters.
func (l Layout) Large() bool { return l.Count > smallCount }

// Range returns the parameters [lo, hi) of a fragment.
func (l Layout) Range(index int) (lo, hi int) {
	return index * l.Size, min((index+1)*l.Size, l.Params)
}

// MaxData returns the largest valid length of a message's data. It is 0 for a kind without data and for an index that
// is out of range.
func (l Layout) MaxData(kind protocol.FragmentKind, index int) int {
	if index < 0 || index >= l.Count {
		return 0
	}
	lo, hi := l.Range(index)
	switch kind {
	case protocol.FragmentAsk:
		return groupsIn(hi-lo) * (1 + askBytes)
	case protocol.FragmentAnswer:
		return groupsIn(hi-lo) * (1 + vec.LatticeBytes)
	case protocol.FragmentPart:
		return 4 * (hi - lo)
	case protocol.FragmentMissing:
		return divideUp(groupsIn(hi-lo), 8)
	default:
		return 0
	}
}

// MaxLength is MaxData for the kind, the index and the encoding of f.
func (l Layout) MaxLength(f protocol.Fragment) int {
	n := l.MaxData(f.Kind, f.Index)
	if f.Compact && f.Kind == protocol.FragmentPart {
		return groupsIn(n/4) * (1 + exactBytes)
	}
	return n
}

// groupsIn counts groups: runs of vec.LatticeValues values that share a scale.
func groupsIn(values int) int { return divideUp(values, vec.LatticeValues) }

func divideUp(a, b int) int { return (a + b - 1) / b }
