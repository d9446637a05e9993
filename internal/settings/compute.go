package settings

import (
	"fmt"

	"github.com/starling-ml/starling/train/pace"
)

// Compute sets the duration of a peer's local steps, to model slow or irregular hardware.
type Compute struct {
	// Step is the duration of a normal step, such as 40ms. A group in a manifest may give a multiple of the default
	// step instead, such as 10x. 0 keeps the default.
	Step Span `yaml:"step,omitempty"`
	// Law is the distribution of step durations: constant (the default), exponential, shifted (a constant plus an
	// exponential), occasional (constant with rare slow steps) or trace.
	Law Law `yaml:"law,omitempty"`
	// Jitter varies each step uniformly by up to this percentage, for the laws constant and occasional.
	Jitter Percent `yaml:"jitter,omitempty"`
	// Fixed is the constant part of the law shifted, as a multiple of step.
	Fixed Factor `yaml:"fixed,omitempty"`
	// Tail is the mean of the exponential part of the law shifted, as a multiple of step.
	Tail Factor `yaml:"tail,omitempty"`
	// Probability is the percentage of steps that are slow, for the law occasional.
	Probability Percent `yaml:"probability,omitempty"`
	// Times is the duration of a slow step as a multiple of step, for the law occasional.
	Times Factor `yaml:"times,omitempty"`
	// Trace lists the quantiles of the law trace as [probability, duration] pairs, with probabilities from 0 to 1.
	// Durations are rescaled to a mean of one step. The default is a trace of a Spark cluster.
	Trace [][]float64 `yaml:"trace,omitempty"`
}

// Law names a distribution of step durations.
type Law string

// Choices lists the laws.
func (Law) Choices() []string { return pace.Kinds() }

// Pace converts c to a pace.Law. A step given as a multiple is relative to base.
func (c Compute) Pace(base Duration) (pace.Law, error) {
	law := pace.Law{
		Kind: string(c.Law), Step: c.Step.Duration.Std(), Factor: 1, Jitter: float64(c.Jitter),
		Fixed: float64(c.Fixed), Tail: float64(c.Tail),
		Probability: float64(c.Probability), Times: float64(c.Times),
	}
	switch {
	case c.Step.Factor > 0:
		law.Step, law.Factor = base.Std(), c.Step.Factor
	case c.Step.IsZero():
		law.Step = base.Std()
	}
	for i, pair := range c.Trace {
		if len(pair) != 2 {
			return law, fmt.Errorf("trace[%d] has %d numbers; give a probability and a time", i, len(pair))
		}
		law.Trace = append(law.Trace, pace.Quantile{At: pair[0], Value: pair[1]})
	}
	return law, law.Validate()
}

// Check reports an invalid distribution.
func (c Compute) Check(d *Document, path string, base Duration) {
	_, err := c.Pace(base)
	d.Check(path, err)
}
