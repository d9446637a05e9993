// Package health has the limits by which the state machines judge a peer: whether its training has diverged,
// whether it is a straggler, whether its model lags, and how long it may take to answer.
package health

import (
	"fmt"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

const (
	// MaxGrowth bounds a parameter relative to the largest earlier one. Honest peers stay within a factor of 2, or 25
	// where slow peers enlarge their steps. Diverging training exceeds the bound within a block or two.
	MaxGrowth = 100
	// OutOfBounds describes parameters that exceed MaxGrowth.
	OutOfBounds = "a parameter is not finite or has grown a hundredfold"

	// MaxFailures is the number of diverged blocks at which a peer stops.
	MaxFailures = 3
	// FailureWindow is the number of healthy blocks after which failures are forgotten.
	FailureWindow = 100
)

// Limit returns the largest acceptable magnitude, given the largest earlier one, which is at least 1.
func Limit(peak float32) float32 { return min(math.MaxFloat32, MaxGrowth*peak) }

// CheckBlock returns nil if the result of a block is usable, and otherwise a Diverged with What and At. before is the
// largest magnitude before the block, at least 1. x is nil if only the loss is known.
func CheckBlock(loss float32, x []float32, before float32) *protocol.Diverged {
	finite := loss-loss == 0
	if finite && vec.Within(x, Limit(before)) {
		return nil
	}
	peak := vec.Peak(x)
	switch {
	case !(peak <= math.MaxFloat32):
		return &protocol.Diverged{What: "a parameter is not finite", At: Worst(x, peak)}
	case !finite:
		return &protocol.Diverged{What: fmt.Sprintf("loss is %v", loss), At: -1}
	}
	return &protocol.Diverged{What: fmt.Sprintf("a parameter grew from %.3g to %.3g", before, peak), At: Worst(x, peak)}
}

// Worst returns the index of the first value that is NaN or has the magnitude peak, or -1.
func Worst(x []float32, peak float32) int {
	return slices.IndexFunc(x, func(v float32) bool { return v != v || max(v, -v) == peak })
}

// Failures counts the recent blocks that diverged.
type Failures struct {
	count   int
	healthy int // blocks since the last failure
}

// Healthy records a block that did not diverge.
func (f *Failures) Healthy() {
	if f.healthy++; f.healthy >= FailureWindow {
		*f = Failures{}
	}
}

// Add records a diverged block.
func (f *Failures) Add() {
	f.count++
	f.healthy = 0
}

// Tries returns the number of tries that remain.
func (f *Failures) Tries() int { return MaxFailures - f.count }

// MaxPartGrowth bounds the magnitude of a fetched part, relative to the values that it replaces.
const MaxPartGrowth = 1e4
