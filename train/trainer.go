// Package train implements local training: the built-in models, their optimizer, and evaluation. It is pure: it uses no
// goroutine, clock, file or log. Package train/data reads the data sets.
package train

// Trainer performs the local steps of one peer. It owns the optimizer's state and the order of samples.
type Trainer interface {
	// Step performs one local step in place on params and returns the mini-batch loss. If the loss is not finite, Step
	// still returns it, and params are undefined.
	Step(params []float32) (loss float32, err error)
	// State returns the optimizer state and sample order, from which Restore continues identically.
	State() ([]byte, error)
	Restore(state []byte) error
}

// Sharer is a Trainer for pooled data: every peer has all samples, and trains on a part of them.
type Sharer interface {
	Trainer
	// Share restricts the following steps to a part of the samples.
	Share(p Part)
}

// Follower is a Trainer whose schedule can follow the clock of a run.
type Follower interface {
	Trainer
	// Follow sets the position in the schedule for the next step, and a factor on that step's learning rate. It returns
	// the scheduled rate without the factor.
	Follow(position, gain float64) (rate float64)
}

// Accumulator is a Follower whose step consists of micro-batches. Peers divide those of a Summer.
type Accumulator interface {
	Follower
	// Take limits the next step to count equal parts of its batch, from index first on. The gradient is their mean.
	Take(first, count, parts int)
	// Batch returns the micro-batches of a whole step, and their rows if Take can divide those too, or else 0.
	Batch() (microBatches, rows int)
}

// Summer is an Accumulator whose peers can share each batch, by summing their gradients.
type Summer interface {
	Accumulator
	// Gradient is the first half of Step. It writes the gradient of the parts that Take chose, and returns their loss.
	Gradient(params, gradient []float32) (loss float32)
	// Apply is the second half. It may overwrite gradient.
	Apply(params, gradient []float32)
	// Moments returns the memory of all that the optimizer keeps between steps, into which a joining peer copies that of
	// another. It may be empty.
	Moments() []float32
	// Checksum is the same at peers that have the same samples. Others do not share batches.
	Checksum() uint32
}

// Part selects the samples on which a block trains. Without Shards, batches are drawn from the range [From, From+Size),
// in fractions of the data. A batch has Batch times its configured size, and at least one sample.
type Part struct {
	From, Size, Batch float64

	// Shards are trained in the given order, skipping the first Skip samples of each. Shard i of Of holds the samples
	// from i*samples/Of to (i+1)*samples/Of, and Of is at most the number of samples. The order within a shard depends
	// only on Pass and the shard, so that one peer can continue where another stopped.
	Shards, Skip []int
	Of           int
	Pass         uint64

	// Draw, unless 0, makes the steps repeatable at another peer: the samples depend only on Draw and the fields above,
	// and the first step is number Step of the learning rate's schedule.
	Draw, Step uint64
}

// Tensor is one named parameter tensor inside the flat parameter vector.
type Tensor struct {
	Name  string
	Shape []int
}
