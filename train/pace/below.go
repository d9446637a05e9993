package pace

import "github.com/starling-ml/starling/vec"

// tailCutoff is the multiple of its mean that an exponential value exceeds with a probability of about 1e-11.
const tailCutoff = 25

// Range returns the shortest and the longest step time in seconds. For an unbounded distribution, the longest is the
// time that one step in 10^11 exceeds.
func (d Distribution) Range() (shortest, longest float64) {
	unit := d.unitSeconds()
	switch d.kind() {
	case "exponential":
		return 0, tailCutoff * unit
	case "shifted":
		return d.Fixed * unit, (d.Fixed + float64(d.Tail*tailCutoff)) * unit
	case "occasional":
		low, high := 1-d.Jitter, 1+d.Jitter
		if d.Probability == 0 {
			return low * unit, high * unit
		}
		return low * min(1, d.Times) * unit, high * max(1, d.Times) * unit
	case "trace":
		q := d.trace()
		return q[0].Value / mean(q) * unit, q[len(q)-1].Value / mean(q) * unit
	}
	return (1 - d.Jitter) * unit, (1 + d.Jitter) * unit
}

// CDF returns the probability that a step takes at most the given time. It is the cumulative distribution function of
// Clock.Next.
func (d Distribution) CDF(seconds float64) float64 {
	t := seconds / d.unitSeconds()
	switch d.kind() {
	case "exponential":
		return exponentialCDF(t)
	case "shifted":
		if d.Tail == 0 {
			return uniformCDF(t/d.Fixed, 0)
		}
		return exponentialCDF((t - d.Fixed) / d.Tail)
	case "occasional":
		slow := uniformCDF(t/d.Times, d.Jitter)
		return float64((1-d.Probability)*uniformCDF(t, d.Jitter)) + float64(d.Probability*slow)
	case "trace":
		return traceCDF(d.trace(), t)
	}
	return uniformCDF(t, d.Jitter)
}

// unitSeconds returns the peer's nominal step time in seconds.
func (d Distribution) unitSeconds() float64 {
	if d.Factor == 0 {
		return d.Step.Seconds()
	}
	return d.Step.Seconds() * d.Factor
}

func exponentialCDF(t float64) float64 {
	if t <= 0 {
		return 0
	}
	return 1 - vec.Exp(-t)
}

// uniformCDF is the cumulative distribution function of uniform.
func uniformCDF(t, jitter float64) float64 {
	switch {
	case t < 1-jitter:
		return 0
	case t >= 1+jitter:
		return 1
	}
	return (t - (1 - jitter)) / (2 * jitter)
}

// traceCDF is the inverse of quantileAt.
func traceCDF(q []Quantile, t float64) float64 {
	t = float64(t * mean(q))
	for i := len(q) - 1; i > 0; i-- {
		low, high := q[i-1], q[i]
		switch {
		case t >= high.Value:
			return high.At
		case t >= low.Value:
			return low.At + float64((high.At-low.At)*(t-low.Value)/(high.Value-low.Value))
		}
	}
	return 0
}

// Mean returns the mean time of a step in seconds.
func (d Distribution) Mean() float64 {
	unit := d.unitSeconds()
	switch d.kind() {
	case "shifted":
		return (d.Fixed + d.Tail) * unit
	case "occasional":
		return (1 + float64(d.Probability*(d.Times-1))) * unit
	}
	return unit
}
