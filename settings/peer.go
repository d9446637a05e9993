package settings

import (
	"fmt"

	"github.com/starling-ml/starling/train/data"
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

// Pace converts c to a pace.Distribution. A step given as a multiple is relative to base.
func (c Compute) Pace(base Duration) (pace.Distribution, error) {
	law := pace.Distribution{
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

// Link models a peer's network connection.
type Link struct {
	// Latency is the one-way delay from the end of a transmission to its arrival.
	Latency Duration `yaml:"latency,omitempty"`
	// Jitter is the maximum random deviation from the latency.
	Jitter Duration `yaml:"jitter,omitempty"`
	// Up is the bandwidth of the uplink, which sends one message at a time. 0 means no limit.
	Up Rate `yaml:"up,omitempty"`
	// Loss is the percentage of the peer's estimates that are dropped. The peer resends those that the recipe needs.
	Loss Percent `yaml:"loss,omitempty"`
	// Down is the bandwidth of the downlink, which receives one message at a time. 0 means no limit.
	Down Rate `yaml:"down,omitempty"`
}

// IsZero reports whether no field is set.
func (l Link) IsZero() bool { return l == Link{} }

// Partition selects the training samples that a peer gets.
type Partition struct {
	// Partition is the method, which must be the same for all peers: iid (the default), dirichlet (each class is
	// divided in random proportions), shards (each peer gets a few slices of the samples sorted by class) or all (each
	// peer gets all samples, which shared batches need).
	Partition PartitionKind `yaml:"partition,omitempty"`
	// Alpha is the concentration of dirichlet: 0.1 leaves most peers without most classes, and 100 is nearly iid.
	Alpha float64 `yaml:"alpha,omitempty" jsonschema:"minimum=0.001,maximum=1000000"`
	// Pieces is the number of slices per peer, for the method shards. The default is 2.
	Pieces int `yaml:"pieces,omitempty" jsonschema:"minimum=0,maximum=1000"`
	// OnlyClasses lists exclusive classes: all their samples go to the peers that list them.
	OnlyClasses []Word `yaml:"only_classes,omitempty"`
}

// PartitionKind names a partitioning method.
type PartitionKind string

// Choices lists the partitions.
func (PartitionKind) Choices() []string { return data.PartitionKinds() }

// Deal converts p to a data.Partition.
func (p Partition) Deal() data.Partition {
	return data.Partition{
		Kind: string(p.Partition), Alpha: p.Alpha, Pieces: p.Pieces, OnlyClasses: Words(p.OnlyClasses),
	}
}

// Check reports an invalid partition.
func (p Partition) Check(d *Document, path string) { d.Check(path, p.Deal().Validate()) }

// CheckPooled reports a partition that conflicts with train.share or recipe coded, which need all data on every peer.
func (t Train) CheckPooled(d *Document, train, path string, p Partition) {
	key, value := "share", string(t.Share)
	if value == "" {
		key, value = "recipe", string(t.Recipe)
	}
	if t.Options().Pooled() && !p.Deal().Pooled() {
		d.Problem(join(train, key), fmt.Sprintf("%s divides data that all peers have, and %s deals them otherwise",
			value, path), "leave out one of the two: partition and only_classes are for data that stay where they are")
	}
}
