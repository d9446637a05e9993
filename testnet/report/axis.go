package report

import (
	"fmt"
	"math"
	"strconv"

	"gonum.org/v1/plot"
)

// Limits of an axis.
const (
	fewestTicks = 4
	mostTicks   = 10
	largest     = 1e150 // magnitude of a value; the width and the ratio of any range are then finite
	narrowest   = 1e-5  // width of a range relative to its ends; a narrower one needs labels that are too long
)

// drawable reports whether v can be placed on an axis. NaN and infinities cannot.
func drawable(v float64) bool { return math.Abs(v) <= largest }

// extent is the range of the drawable values added to it. The zero value is empty.
type extent struct {
	low, high float64
	filled    bool
}

func (e *extent) add(values ...float64) {
	for _, v := range values {
		switch {
		case !drawable(v):
		case e.filled:
			e.low, e.high = min(e.low, v), max(e.high, v)
		default:
			*e = extent{v, v, true}
		}
	}
}

// apply sets the range, scale and ticks of an axis. It widens a range that is too narrow to label, and uses a
// logarithmic scale only if all values are positive.
func (e *extent) apply(axis *plot.Axis, logarithmic bool) {
	axis.Min, axis.Max = e.low, e.high
	switch magnitude := max(math.Abs(e.low), math.Abs(e.high)); {
	case magnitude < 1/largest:
		axis.Min, axis.Max = min(e.low, 0), 1
	case e.high-e.low < narrowest*magnitude:
		axis.Min, axis.Max = e.low-magnitude/10, e.high+magnitude/10
	}
	axis.Scale, axis.Tick.Marker = plot.LinearScale{}, linearTicks(axis.Min, axis.Max)
	if logarithmic && e.low >= 1/largest {
		axis.Scale, axis.Tick.Marker = plot.LogScale{}, logTicks(axis.Min, axis.Max)
	}
}

// linearTicks returns the multiples in [low, high] of the largest step that has at least fewestTicks of them. A step
// is 1, 2 or 5 times a power of ten. The range must have the width that apply gives it.
func linearTicks(low, high float64) plot.ConstantTicks {
	for exponent := int(math.Floor(math.Log10(high - low))); ; exponent-- {
		for _, digit := range []int64{5, 2, 1} {
			step := decimal(digit, exponent)
			var ticks plot.ConstantTicks
			for i := int64(math.Floor(low / step)); i <= int64(math.Ceil(high/step)); i++ {
				ticks = appendTick(ticks, decimal(i*digit, exponent), low, high)
			}
			if len(ticks) >= fewestTicks {
				return ticks
			}
		}
	}
}

// logTicks returns 1, 2 and 5 times the powers of ten in [low, high]. If these are too many it returns evenly spaced
// powers of ten, and if they are too few, linear ticks.
func logTicks(low, high float64) plot.ConstantTicks {
	first, last := int(math.Floor(math.Log10(low))), int(math.Ceil(math.Log10(high)))
	powers := func(stride int, digits ...int64) (ticks plot.ConstantTicks) {
		for exponent := first; exponent <= last; exponent++ {
			for _, digit := range digits {
				if exponent%stride == 0 {
					ticks = appendTick(ticks, decimal(digit, exponent), low, high)
				}
			}
		}
		return ticks
	}
	ticks := powers(1, 1, 2, 5)
	if len(ticks) < fewestTicks-1 {
		return linearTicks(low, high)
	}
	for stride := 1; len(ticks) > mostTicks; stride++ {
		ticks = powers(stride, 1)
	}
	return ticks
}

// appendTick appends a tick at v if v is in [low, high]. Its label is the shortest text that parses to v.
func appendTick(ticks plot.ConstantTicks, v, low, high float64) plot.ConstantTicks {
	if v < low || v > high {
		return ticks
	}
	return append(ticks, plot.Tick{Value: v, Label: strconv.FormatFloat(v, 'g', -1, 64)})
}

// decimal returns the float nearest to digits × 10^exponent. Multiplying would give 0.30000000000000004 for 3 × 0.1.
func decimal(digits int64, exponent int) float64 {
	v, _ := strconv.ParseFloat(fmt.Sprintf("%de%d", digits, exponent), 64) // the syntax is valid
	return v
}
