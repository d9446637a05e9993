// Package audit tells whether trainers compute the same function.
//
// In an audit, the trainers repeat one piece of a batch at the same weights, and each describes its result in a
// [Sample]. [Compare] judges two samples, and [Hold] finds the one with which most agree. A [Standing] turns the
// outcomes of one trainer into its right to contribute, and a [Record] sums up a run for its summary. Package summing
// decides when an audit takes place.
//
// This finds faults. It is no defence against an attacker, who can compute every audit correctly.
package audit

import (
	"math"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// Sizes of a Sample.
const (
	SketchSize = 128 // the distance of two sketches is that of their gradients within about 6 %
	maxValues  = 128 // in each other list
	// sketchedValues is the number of a gradient's values that SketchOf reads.
	sketchedValues = 1 << 16
)

// Sample describes a trainer's work in one step. Outside an audit it has only the first two fields.
type Sample struct {
	// Data is a fingerprint of the batch, without what is random in it. See SameData.
	Data []float32 `json:"data,omitempty"`
	// Division is a hash of the calls that the trainer has divided, or 0 if it divides its batch. The Data of other
	// divisions cannot be compared, and their gradients cannot be added.
	Division uint32 `json:"division,omitempty"`

	// Sketch is a projection of the gradient that keeps lengths and distances. It is empty after an overflow.
	Sketch  []float32 `json:"sketch,omitempty"`
	Loss    float64   `json:"loss,omitempty"`    // 0: unknown
	Longest float64   `json:"longest,omitempty"` // the greatest length of the trainer's sketches so far
	IsWhole bool      `json:"whole,omitempty"`   // the piece is the whole batch
	Weights []float32 `json:"weights,omitempty"` // a sample of the parameters

	// Trainers that differ in one of these hashes may rightly have other results.
	Inputs uint32 `json:"inputs,omitempty"` // of what the model has been given
	Noise  uint32 `json:"noise,omitempty"`  // of the random numbers that it has drawn; 0: none

	// Precision is the relative spacing of the coarsest numbers in the model's passes.
	Precision float64 `json:"precision,omitempty"`
	// Rounding is how far the gradient moves if the output of each layer changes by that much; 0: not measured.
	Rounding float64 `json:"rounding,omitempty"`
}

// Valid reports whether all numbers are within their limits. s may be nil.
func (s *Sample) Valid() bool {
	return s == nil || max(len(s.Data), len(s.Weights)) <= maxValues && min(s.Longest, s.Precision, s.Rounding) >= 0 &&
		s.Precision <= 1 && (len(s.Sketch) == 0 || len(s.Sketch) == SketchSize)
}

// HasGradient reports whether the sample is the result of an audit. s may be nil.
func (s *Sample) HasGradient() bool { return s != nil && len(s.Sketch) > 0 }

// SketchOf returns the Sketch of a gradient, or nil if that is not finite.
func SketchOf(gradient []float32) []float32 {
	sketch, stride := make([]float32, SketchSize), len(gradient)/sketchedValues|1
	for i := 0; i < len(gradient); i += stride {
		code := seed.Derive(uint64(i)) % (2 * SketchSize)
		sketch[code/2] += float32(float32(2*int(code%2)-1) * gradient[i])
	}
	if !vec.Finite(sketch) {
		return nil
	}
	return sketch
}

// Length returns the Euclidean length of some values. It cannot overflow.
func Length(values []float32) float64 {
	var sum float64
	for _, v := range values {
		sum += float64(float64(v) * float64(v))
	}
	return math.Sqrt(sum)
}
