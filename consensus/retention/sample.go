package retention

import (
	"math"

	"github.com/starling-ml/starling/vec"
)

// sample measures drift on a few values of one fragment. It sees them only when an exchange changes the fragment.
type sample struct {
	opened []float32 // when the fragment was last opened
	last   []float32 // after the last exchange; nil: there was none
	sum    []float32 // decayed sum of local updates
	moved  []float32 // the same, including the exchanges
	step   int       // of the last exchange
	count  int       // exchanges that followed local steps

	survival float64 // share of the local updates that exchanges have left
	known    bool    // survival is based on enough exchanges
}

const (
	sampleValues = 256
	// minExchanges is the number of exchanges before a sample counts.
	minExchanges = 4
)

// strideOf returns the distance between the samples of some values. It is odd, so that they come from different
// columns.
func strideOf(values int) int { return (values / sampleValues) | 1 }

// pick appends the samples of x to dst.
func pick(dst, x []float32) []float32 {
	for i := 0; i < len(x); i += strideOf(len(x)) {
		dst = append(dst, x[i])
	}
	return dst
}

// record adds an exchange at a local step, given the picked values before and after it.
func (s *sample) record(before, after []float32, step int) {
	if s.last == nil {
		*s = sample{last: vec.Clone(after), sum: make([]float32, len(after)), moved: make([]float32, len(after)), step: step}
		return
	}
	steps := step - s.step
	window := max(driftWindow, driftBlocks*steps)
	keep := float32(window) / float32(window+steps)
	for i, last := range s.last {
		s.sum[i] = float32(keep*s.sum[i]) + (before[i] - last)
		s.moved[i] = float32(keep*s.moved[i]) + (after[i] - last)
	}
	copy(s.last, after)
	s.step, s.count = step, s.count+min(steps, 1)

	var dot, norm float64
	for i, v := range s.sum {
		dot += float64(float64(v) * float64(s.moved[i]))
		norm += float64(float64(v) * float64(v))
	}
	s.survival, s.known = min(max(dot/norm, -1), 1), s.count >= minExchanges && !math.IsNaN(dot/norm)
}
