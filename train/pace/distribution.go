// Package pace models how long local steps take. Testnets use its distributions to slow peers down, in virtual and in
// real time.
package pace

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/train/draw"
)

// Distribution is the probability distribution of the time of one local step. Every kind is in units of Step.
type Distribution struct {
	// Kind is constant (also ""), exponential, shifted, occasional or trace.
	Kind string
	// Step is the nominal time of a step.
	Step time.Duration
	// Factor multiplies every step time: 10 is ten times slower. 0 means 1.
	Factor float64
	// Jitter spreads the times of the kinds constant and occasional uniformly over 1 +- Jitter.
	Jitter float64
	// Fixed and Tail apply to the kind shifted: a step takes Fixed + Tail * Exp(1).
	Fixed, Tail float64
	// Probability and Times apply to the kind occasional: with that probability, a step takes Times as long.
	Probability, Times float64
	// Trace is the piecewise linear quantile function of the kind trace, which is scaled to mean 1. Nil means Spark.
	Trace []Quantile
}

// Quantile is a point of a quantile function: a step takes at most Value with probability At.
type Quantile struct{ At, Value float64 }

// Kinds lists the values of Distribution.Kind.
func Kinds() []string { return []string{"constant", "exponential", "shifted", "occasional", "trace"} }

// Spark returns quantiles, in milliseconds, of 100 task times of gradient descent on a Spark cluster: the trace of
// Neglia, Calbi, Towsley and Vardoyan (INFOCOM 2019). Its slowest steps take three times the mean.
func Spark() []Quantile {
	return []Quantile{
		{0, 663}, {.10, 726}, {.25, 756}, {.50, 831}, {.75, 1054}, {.90, 1228}, {.95, 1360}, {.99, 2802}, {1, 2802},
	}
}

// These limits prevent a step time from overflowing a time.Duration, and ensure that a simulated clock advances.
const (
	minStep   = time.Microsecond
	maxStep   = 24 * time.Hour
	maxFactor = 10_000
)

// Validate checks that Step is between a microsecond and a day, that factors are in 0 to 10,000, that Jitter and
// Probability are in 0 to 1, and that a trace is non-decreasing from At 0 to At 1.
func (d Distribution) Validate() error {
	if !slices.Contains(Kinds(), d.kind()) {
		return fmt.Errorf("unknown law of compute time %q: use one of %s", d.Kind, strings.Join(Kinds(), ", "))
	}
	if d.Step < minStep || d.Step > maxStep {
		return fmt.Errorf("step time %v: must be at least %v and at most %v", d.Step, minStep, maxStep)
	}
	for _, f := range []struct {
		name         string
		value, limit float64
	}{
		{"factor", d.Factor, maxFactor},
		{"jitter", d.Jitter, 1},
		{"fixed part", d.Fixed, maxFactor},
		{"tail", d.Tail, maxFactor},
		{"probability", d.Probability, 1},
		{"times", d.Times, maxFactor},
	} {
		if !(f.value >= 0 && f.value <= f.limit) {
			return fmt.Errorf("%s %g of a step time: must be in 0 to %g", f.name, f.value, f.limit)
		}
	}
	switch {
	case d.Factor > 0 && float64(d.Step)*d.Factor < float64(minStep):
		return fmt.Errorf("factor %g of a step time of %v: a step must take at least %v", d.Factor, d.Step, minStep)
	case d.kind() == "shifted" && d.Fixed+d.Tail == 0:
		return fmt.Errorf("law shifted: set the fixed part or the tail, for example 0.8 and 0.2")
	case d.kind() == "occasional" && d.Times == 0:
		return fmt.Errorf("law occasional: set how many times longer such a step takes, for example 10")
	case d.kind() == "trace":
		return validTrace(d.trace())
	}
	return nil
}

func validTrace(q []Quantile) error {
	if len(q) < 2 || q[0].At != 0 || q[len(q)-1].At != 1 {
		return fmt.Errorf("trace of %d quantiles: must go from 0 to 1", len(q))
	}
	for i, k := range q {
		if !(k.Value > 0) || math.IsInf(k.Value, 0) {
			return fmt.Errorf("trace quantile %g: value %g must be above 0", k.At, k.Value)
		}
		if i > 0 && (!(k.At > q[i-1].At) || k.Value < q[i-1].Value) {
			return fmt.Errorf("trace quantile %g: quantiles must rise and values never fall", k.At)
		}
	}
	return nil
}

func (d Distribution) kind() string {
	if d.Kind == "" {
		return "constant"
	}
	return d.Kind
}

func (d Distribution) trace() []Quantile {
	if d.Trace == nil {
		return Spark()
	}
	return d.Trace
}

// unit draws the time of one step, without Factor, in units of Step.
func (d Distribution) unit(r *rand.Rand) float64 {
	switch d.kind() {
	case "exponential":
		return draw.Exponential(r)
	case "shifted":
		return d.Fixed + float64(d.Tail*draw.Exponential(r))
	case "occasional":
		t := d.uniform(r)
		if r.Float64() < d.Probability {
			t *= d.Times
		}
		return t
	case "trace":
		return quantileAt(d.trace(), r.Float64())
	}
	return d.uniform(r)
}

// uniform draws uniformly from 1 +- Jitter.
func (d Distribution) uniform(r *rand.Rand) float64 {
	return 1 + float64(d.Jitter*(float64(2*float64(r.Float64()))-1))
}

// quantileAt returns the value of a quantile function at u, divided by the distribution's mean.
func quantileAt(q []Quantile, u float64) float64 {
	i := 1
	for u > q[i].At {
		i++
	}
	part := (u - q[i-1].At) / (q[i].At - q[i-1].At)
	return (q[i-1].Value + float64(part*(q[i].Value-q[i-1].Value))) / mean(q)
}

// mean returns the mean of a distribution with a piecewise linear quantile function.
func mean(q []Quantile) float64 {
	sum := 0.0
	for i := 1; i < len(q); i++ {
		sum += float64((q[i].At - q[i-1].At) * (q[i].Value + q[i-1].Value) / 2)
	}
	return sum
}
