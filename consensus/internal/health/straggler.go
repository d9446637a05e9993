package health

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

const (
	// MaxStepTime (19 hours) bounds a reported step time so that its multiples do not overflow.
	MaxStepTime protocol.Duration = 1 << 46

	// A peer becomes a straggler and recovers at these multiples of the median step time.
	stragglerEnter = 2.0
	stragglerLeave = 1.5
)

// MedianStep returns the upper median of the step times that are known, or 0. It may reorder steps.
//
// The result does not depend on guess, but a right guess saves the sort. The previous median is usually right, because
// the step times change one at a time.
func MedianStep(steps []protocol.Duration, guess protocol.Duration) protocol.Duration {
	steps = slices.DeleteFunc(steps, func(d protocol.Duration) bool { return d <= 0 })
	if len(steps) == 0 {
		return 0
	}
	middle, below, equal := len(steps)/2, 0, 0
	for _, d := range steps {
		if d < guess {
			below++
		} else if d == guess {
			equal++
		}
	}
	if below <= middle && middle < below+equal {
		return guess
	}
	slices.Sort(steps)
	return steps[middle]
}

// CheckStraggler updates whether a peer is a straggler, and returns the effect if that has changed.
func CheckStraggler(name protocol.Peer, step, median protocol.Duration, slow *bool) (protocol.Straggling, bool) {
	if step == 0 || median == 0 {
		return protocol.Straggling{}, false
	}
	ratio, was := float64(step)/float64(median), *slow
	*slow = ratio > stragglerEnter || was && ratio >= stragglerLeave
	return protocol.Straggling{Peer: name, Ratio: ratio, On: *slow}, *slow != was
}
