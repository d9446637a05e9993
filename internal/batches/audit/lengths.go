package audit

import "math"

// Surprise says how a gradient's length compares with the earlier ones of its trainer.
type Surprise int

// Values of Surprise.
const (
	Usual   Surprise = iota
	Unusual          // it calls for an audit
	Outlier          // it is so long that it should not count before another trainer has confirmed it
)

// Lengths follows the lengths of one trainer's gradients. The zero value has seen none.
type Lengths struct {
	count     int
	mean      float64
	deviation float64 // the mean distance from that mean, as a share of it
}

const (
	lengthWindow = 8 // gradients in the moving means
	// A length is unusual if it is unusualFactor times the mean or less than its inverse, or if it is further from the
	// mean than unusualDeviations.
	unusualFactor, unusualDeviations = 4, 8
	minDeviation                     = 0.005
	outlierFactor                    = 16
)

// Add takes the next length, which must be finite.
func (l *Lengths) Add(length float64) Surprise {
	if l.mean == 0 {
		l.mean = length
		return Usual
	}
	ratio := length / l.mean
	bounded := min(max(ratio, 1.0/unusualFactor), unusualFactor)
	deviation := math.Abs(bounded - 1)
	isKnown := l.count == lengthWindow
	isUnusual := bounded != ratio || isKnown && deviation > unusualDeviations*max(l.deviation, minDeviation)

	l.count = min(l.count+1, lengthWindow)
	l.deviation += (deviation - l.deviation) / float64(l.count)
	l.mean += float64(l.mean * (bounded - 1) / lengthWindow)
	switch {
	case ratio > outlierFactor:
		return Outlier
	case isUnusual:
		return Unusual
	}
	return Usual
}
