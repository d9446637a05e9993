package audit

import (
	"fmt"
	"math"

	"github.com/starling-ml/starling/vec"
)

// Outcome is the result of a comparison.
type Outcome int

// Values of Outcome.
const (
	Unknown   Outcome = iota // nothing was compared
	Resembles                // the results differ, but other inputs or random numbers may explain that
	Agrees
	Differs
)

// Subject is what differs.
type Subject int

// Values of Subject.
const (
	Gradient Subject = iota
	Loss             // and usually the gradient too
	Data
)

// Finding is an outcome with its details.
type Finding struct {
	Outcome  Outcome
	Subject  Subject
	Distance float64 // of the gradients, as a share of the reference's length
	IsGross  bool    // the distance is several times the tolerance
}

// String says what differs at a peer.
func (f Finding) String() string {
	switch f.Subject {
	case Data:
		return "its batches have other data"
	case Loss:
		return fmt.Sprintf("for the same rows it computes another loss, and its gradient differs by %s", f.percent())
	default:
		return fmt.Sprintf("for the same rows its gradient differs by %s", f.percent())
	}
}

func (f Finding) percent() string {
	if f.Distance < 0.1 {
		return fmt.Sprintf("%.1f %%", 100*f.Distance)
	}
	return fmt.Sprintf("%.0f %%", 100*f.Distance)
}

// Distances between two gradients, as shares of their length.
const (
	// minTolerance is allowed to any trainer, because kernels add their terms in different orders.
	minTolerance = 0.003
	// These apply to a trainer that cannot repeat its work to measure its rounding.
	singleTolerance, halfTolerance = 0.05, 0.3
	// maxTolerance is the tolerance from which an agreement would say nothing.
	maxTolerance = 0.5
	maxDistance  = 1e6 // in a Finding
)

const (
	// A tolerance is at least precisionMargin times the precision, and roundingMargin times the measured rounding.
	precisionMargin, roundingMargin = 8, 2
	// grossFactor is the multiple of the tolerance from which one audit suffices to refuse a run.
	grossFactor = 3
	// maxLengthRatio is the ratio of two gradients of one batch that no random numbers explain.
	maxLengthRatio = 16
	// negligible is the share of the longest gradient below which one consists mostly of the rounding of its loss.
	negligible = 1e-3
	// dataTolerance is the relative difference of two values of a fingerprint that another decoder or processor explains.
	dataTolerance = 1e-3
)

// SinglePrecision is the Sample.Precision of float32.
const SinglePrecision = 0x1p-23

// SameData compares two fingerprints, as far as both have values. A value of 0 is unknown.
func SameData(a, b []float32) bool {
	for i := range min(len(a), len(b)) {
		x, y := float64(a[i]), float64(b[i])
		if x != 0 && y != 0 && math.Abs(x-y) > dataTolerance*max(math.Abs(x), math.Abs(y)) {
			return false
		}
	}
	return true
}

// Compare judges a sample by a reference. Only the Distance depends on which is which.
func Compare(s, reference *Sample) Finding {
	if s.Division == reference.Division && !SameData(s.Data, reference.Data) {
		return Finding{Outcome: Differs, Subject: Data, IsGross: true}
	}
	if !s.HasGradient() || !reference.HasGradient() || s.IsWhole != reference.IsWhole {
		return Finding{}
	}
	length, theirs := Length(s.Sketch), Length(reference.Sketch)
	if max(length, theirs) == 0 {
		return Finding{}
	}
	least := max(negligible*min(s.Longest, reference.Longest), math.SmallestNonzeroFloat32)
	gap := vec.Distance(s.Sketch, reference.Sketch)
	distance, tolerance := gap/max(length, theirs, least), toleranceOf(s, reference)

	f := Finding{Outcome: Differs, Distance: min(gap/max(theirs, least), maxDistance)}
	a, b := math.Abs(s.Loss), math.Abs(reference.Loss)
	if min(a, b) > 0 && math.Abs(s.Loss-reference.Loss) > floorOf(s, reference)*max(a, b) {
		f.Subject = Loss
	}
	// Half precision alone can move the gradient of some models by more than its length.
	mayBeRounding := min(s.Rounding, reference.Rounding) == 0 && isHalf(s, reference) && f.Subject != Loss
	hasExcuse := s.Inputs != reference.Inputs || s.Noise != reference.Noise && min(s.Noise, reference.Noise) != 0
	hasOtherLength := s.IsWhole && max(length, theirs) > maxLengthRatio*max(min(length, theirs), least)
	switch {
	case distance <= floorOf(s, reference) || distance <= tolerance && tolerance < maxTolerance:
		f.Outcome = Agrees
	case (hasExcuse || mayBeRounding || tolerance >= maxTolerance) && !hasOtherLength:
		f.Outcome = Resembles
	default:
		f.IsGross = distance > grossFactor*tolerance
	}
	return f
}

func isHalf(a, b *Sample) bool { return max(a.Precision, b.Precision) > SinglePrecision }

func floorOf(a, b *Sample) float64 {
	return max(minTolerance, precisionMargin*max(a.Precision, b.Precision))
}

// toleranceOf returns the distance that rounding explains. Of two trainers with one precision, it believes the one that
// reports less, because a faulty device takes its own errors for rounding.
func toleranceOf(a, b *Sample) float64 {
	if a.Precision < b.Precision || a.Precision == b.Precision && b.Rounding < a.Rounding {
		a, b = b, a
	}
	switch {
	case a.Rounding == 0 && isHalf(a, b):
		return halfTolerance
	case a.Rounding == 0:
		return singleTolerance
	}
	// The optimizers of unlike devices round the weights differently too.
	drift := 0.0
	if length := Length(a.Weights); length > 0 && len(a.Weights) == len(b.Weights) {
		drift = vec.Distance(a.Weights, b.Weights) / length
	}
	rounding := float64(a.Rounding * max(drift/max(a.Precision, SinglePrecision), 1))
	return max(floorOf(a, b), roundingMargin*rounding)
}
