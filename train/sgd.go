package train

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// SGDConfig holds the hyperparameters of SGD.
type SGDConfig struct {
	Batch    int     // samples per step
	Rate     float64 // learning rate for the mean loss of a batch
	Schedule Schedule
	Momentum float64 // fraction of the previous update that is added to the next
	Decay    float64 // weight decay: each step shrinks the parameters by the fraction Rate*Decay

	// StepLimit, unless 0, lowers the rate of a step to at most this value over the mean squared length of the batch's
	// rows, so that outliers cannot make it diverge.
	StepLimit float64

	Estimator Estimator
}

// Validate checks Batch >= 1, Rate > 0, 0 <= Momentum < 1, Decay >= 0, the estimator and the schedule.
func (d SGDConfig) Validate() error {
	switch {
	case d.Batch < 1:
		return fmt.Errorf("batch %d: must be 1 or more", d.Batch)
	case !(d.Rate > 0 && d.Rate < 1e6):
		return fmt.Errorf("learning rate %g: must be above 0 and below 1e6", d.Rate)
	case !(d.Momentum >= 0 && d.Momentum < 1):
		return fmt.Errorf("momentum %g: must be 0 or more and below 1", d.Momentum)
	case !(d.Decay >= 0 && d.Decay < 1e6):
		return fmt.Errorf("weight decay %g: must be 0 or more and below 1e6", d.Decay)
	}
	if err := d.Estimator.validate(); err != nil {
		return err
	}
	return d.Schedule.Validate()
}

// SGD is stochastic gradient descent on mini-batches drawn with replacement. It is a Trainer.
type SGD struct {
	model    Model
	samples  Samples
	config   SGDConfig
	source   *rand.PCG // determines the order of samples
	order    *rand.Rand
	step     uint64
	momentum []float32 // nil without momentum
	spider   *spider   // nil with the mini-batch estimator
	batch    Batch
	grad     []float32
	follows  bool // Follow has set the rate of the next step
	rate     float64
	taken    int    // the rows to which Take has limited the next step, or 0
	checksum uint32 // of the samples, or 0

	first, count int // the range of samples from which batches are drawn
	shards       shardReader
}

// NewSGD returns a trainer that draws batches from samples. It takes ownership of the model and the random source, and
// does not modify samples.
func NewSGD(model Model, samples Samples, d SGDConfig, source *rand.PCG) (*SGD, error) {
	if err := d.Validate(); err != nil {
		return nil, err
	}
	if samples.Len() == 0 {
		return nil, fmt.Errorf("no samples to train on: give this peer a partition of the data")
	}
	size := Size(model.Tensors())
	s := &SGD{
		model: model, samples: samples, config: d, source: source, order: rand.New(source),
		grad: make([]float32, size),
		batch: Batch{
			Rows: d.Batch, X: make([]float32, d.Batch*samples.Features()), Y: make([]float32, d.Batch),
		},
		count: samples.Len(),
	}
	if d.Momentum > 0 {
		s.momentum = make([]float32, size)
	}
	if d.Estimator.Kind == Spider {
		s.spider = newSpider(d, size, samples.Len())
	}
	return s, nil
}

// Share implements Sharer.
func (s *SGD) Share(p Part) {
	all := s.samples.Len()
	s.shards = shardReader{part: p, samples: all, order: s.shards.order}
	s.first = min(max(int(float64(all)*p.From), 0), all-1)
	s.count = min(max(int(math.Round(float64(all)*p.Size)), 1), all-s.first)
	if p.Draw != 0 {
		s.source.Seed(seed.Derive(p.Draw, "draw"), 0)
		s.step = p.Step
	}
	rows := max(1, int(math.Round(float64(s.config.Batch)*min(p.Batch, maxBatchFactor))))
	s.batch.Rows = rows
	s.batch.X, s.batch.Y = resize(s.batch.X, rows*s.samples.Features()), resize(s.batch.Y, rows)
}

// maxBatchFactor bounds the size of a batch, as a multiple of the configured size.
const maxBatchFactor = 1024

// Follow implements Follower.
func (s *SGD) Follow(position, gain float64) float64 {
	rate := s.config.Rate * s.config.Schedule.Scale(uint64(position))
	s.follows, s.rate = true, rate*gain
	return rate
}

// Batch implements Accumulator. The spider estimator and StepLimit need all rows of a batch.
func (s *SGD) Batch() (microBatches, rows int) {
	if s.spider != nil || s.config.StepLimit > 0 || s.batch.Rows == 1 {
		return 1, 0
	}
	return 1, s.batch.Rows
}

// Take implements Accumulator. Rows are drawn independently, so only their number matters.
func (s *SGD) Take(_, count, parts int) { s.taken = max(s.batch.Rows*count/parts, 1) }

// Step implements Trainer. It allocates nothing after the first call.
func (s *SGD) Step(params []float32) (float32, error) {
	if len(params) != len(s.grad) {
		return 0, fmt.Errorf("%d parameters for a model of %d", len(params), len(s.grad))
	}
	loss := s.Gradient(params, s.grad)
	s.Apply(params, s.grad)
	return loss, nil
}

// Gradient implements Summer.
func (s *SGD) Gradient(params, gradient []float32) float32 {
	rows := cmp.Or(s.taken, s.batch.Rows)
	s.taken = 0
	batch := Batch{Rows: rows, X: s.batch.X[:rows*s.samples.Features()], Y: s.batch.Y[:rows]}
	s.fill(batch, func(int) int { return s.draw() })
	if s.spider == nil {
		return s.model.Gradient(params, batch, gradient)
	}
	loss := s.spiderGradient(params)
	copy(gradient, s.grad)
	return loss
}

// Moments implements Summer.
func (s *SGD) Moments() []float32 { return s.momentum }

// Checksum implements Summer. It covers the number of samples, and a few of them.
func (s *SGD) Checksum() uint32 {
	const checked = 8
	if s.checksum != 0 {
		return s.checksum
	}
	sum, row := uint64(s.samples.Len()), make([]float32, s.samples.Features())
	for i := range checked {
		label := s.samples.Read(i*s.samples.Len()/checked, row)
		sum = seed.Derive(sum, fmt.Sprint(row, label))
	}
	s.checksum = uint32(sum)
	return s.checksum
}

// fill reads a sample into each row of b.
func (s *SGD) fill(b Batch, sample func(row int) int) {
	width := s.samples.Features()
	for row := range b.Rows {
		b.Y[row] = s.samples.Read(sample(row), b.X[row*width:(row+1)*width])
	}
}

// draw returns the next sample.
func (s *SGD) draw() int {
	if len(s.shards.part.Shards) > 0 {
		return s.shards.next()
	}
	return s.first + s.order.IntN(s.count)
}

// Apply implements Summer.
func (s *SGD) Apply(params, gradient []float32) {
	if !s.follows || s.shards.part.Draw != 0 {
		s.rate = s.config.Rate * s.config.Schedule.Scale(s.step)
	}
	rate := float32(s.rate)
	if limit := s.config.StepLimit; limit > 0 {
		rate = min(rate, float32(limit/s.batch.squaredLength()))
	}
	s.follows = false
	if decay := float32(s.config.Decay); decay > 0 {
		vec.Axpy(gradient, decay, params)
	}
	direction := gradient
	if s.momentum != nil {
		vec.Combine(s.momentum, gradient, float32(s.config.Momentum), s.momentum)
		direction = s.momentum
	}
	vec.Axpy(params, -rate, direction)
	s.step++
}

// squaredLength returns the mean squared length of the rows, with an input of 1 for the bias.
func (b Batch) squaredLength() float64 {
	sum := 0.0
	for _, v := range b.X {
		sum += float64(float64(v) * float64(v))
	}
	return 1 + sum/float64(b.Rows)
}

// list joins names for an error message.
func list(names []string) string { return strings.Join(names, ", ") }
