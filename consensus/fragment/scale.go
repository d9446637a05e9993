package fragment

import (
	"math"

	"github.com/starling-ml/starling/vec"
)

// scale names the step of a group's code, from 2^-44 to 2^20 in four sizes per octave: the exponent of a float32 and
// the first two bits of its fraction. The zero scale is unknown, and asks the neighbour for a sample instead.
type scale uint8

const (
	scaleShift = 21
	scaleBias  = (127 - 44) * 4

	// maxDifference is the largest difference, in steps, that decodes in both directions.
	maxDifference = 7
	// margin is the factor by which the largest difference may grow before the next exchange.
	margin = 1.5
	// sampleMargin is the same relative to the root mean square of a sample.
	sampleMargin = 5
	// shrink bounds how fast a step decreases from one exchange to the next.
	shrink = 0.5
	// grow is the least factor on the step of a group that did not decode, whose sample may miss the cause.
	grow = 2
	// narrowScales is the number of scales by which narrow codes are coarser, because they reach 5 steps instead of 7.
	narrowScales = 2
)

func (s scale) step() float32 { return math.Float32frombits((uint32(s) + scaleBias) << scaleShift) }

// scaleFor returns the smallest scale with at least the given step, as far as there is one.
func scaleFor(step float32) scale {
	rounded := (int64(math.Float32bits(step)) + 1<<scaleShift - 1) >> scaleShift
	return scale(min(max(rounded-scaleBias, 1), math.MaxUint8))
}

// forAsk returns the scale of the codes that are sent.
func (s scale) forAsk(narrow bool) scale {
	if !narrow || s == 0 {
		return s
	}
	return min(s, math.MaxUint8-narrowScales) + narrowScales
}

// holds reports whether values up to peak are within the range of the code.
func (s scale) holds(peak float32) bool { return peak < vec.LatticeRange*s.step() }

// afterDecoding returns the next scale of a group whose largest difference was that many steps.
func (s scale) afterDecoding(largest int32) scale {
	return scaleFor(s.step() * max(shrink, margin*float32(largest)/maxDifference))
}

// afterSample returns the next scale of a group whose differences have the given root mean square.
func (s scale) afterSample(rms float64) scale {
	return scaleFor(max(grow*s.step(), float32(sampleMargin*rms/maxDifference)))
}
