package train

import (
	"cmp"
	"fmt"

	"github.com/starling-ml/starling/vec"
)

// Estimator selects how a local step estimates the gradient. The zero value is the mini-batch gradient.
type Estimator struct {
	// Kind is minibatch or spider (variance reduction at 2.5 times the work per step by default).
	Kind string `json:"kind,omitempty" yaml:"kind,omitempty" jsonschema:"enum=minibatch,enum=spider"`
	// Period is the number of steps from one restart of spider to the next; 0: 4. Longer periods need a lower lr.
	Period int `json:"period,omitempty" yaml:"period,omitempty" jsonschema:"minimum=0,maximum=1000000"`
	// Batch is the number of samples of a restart, limited to those that the peer has; 0: period times the mini-batch.
	Batch int `json:"batch,omitempty" yaml:"batch,omitempty" jsonschema:"minimum=0"`
}

// Spider is the Kind of the estimator of PR-SPIDER (Sharma et al. 2019, arXiv 1912.06036).
const Spider = "spider"

const (
	defaultPeriod = 4
	maxPeriod     = 1_000_000
)

func (e Estimator) validate() error {
	switch {
	case e.Kind != "" && e.Kind != "minibatch" && e.Kind != Spider:
		return fmt.Errorf("estimator %q: use minibatch or spider", e.Kind)
	case e.Period < 0 || e.Period > maxPeriod:
		return fmt.Errorf("estimator period %d: must be 1 to %d", e.Period, maxPeriod)
	case e.Batch < 0:
		return fmt.Errorf("estimator batch %d: must be 1 or more", e.Batch)
	case e.Kind != Spider && (e.Period != 0 || e.Batch != 0):
		return fmt.Errorf("estimator minibatch has no period or batch: set kind: %s, or remove them", Spider)
	}
	return nil
}

// spider is the state of the recursive estimator
//
//	v = v + g(x) - g(previous x)
//
// where both gradients are of one mini-batch. The previous x is the point of the last evaluation, so the difference
// also covers a mix between two steps. Every period steps, v restarts from the gradient of a large batch.
//
// The paper's server also averages v over the workers. Here each peer keeps its own.
type spider struct {
	period uint64
	large  int  // samples of a restart
	valid  bool // state holds the result of a step

	state       []float32 // v, then previous
	v, previous []float32
}

func newSpider(d SGDConfig, size, samples int) *spider {
	period := cmp.Or(d.Estimator.Period, defaultPeriod)
	state := make([]float32, 2*size)
	return &spider{
		period: uint64(period), large: min(cmp.Or(d.Estimator.Batch, period*d.Batch), samples),
		state: state, v: state[:size], previous: state[size:],
	}
}

// spiderGradient writes the estimate at params to s.grad and returns the loss. s.batch holds a new mini-batch.
func (s *SGD) spiderGradient(params []float32) (loss float32) {
	e := s.spider
	if !e.valid || s.step%e.period == 0 {
		loss = s.restart(params)
	} else {
		s.model.Gradient(e.previous, s.batch, s.grad)
		vec.Axpy(e.v, -1, s.grad)
		loss = s.model.Gradient(params, s.batch, s.grad)
		vec.Axpy(e.v, 1, s.grad)
	}
	copy(e.previous, params)
	copy(s.grad, e.v)
	e.valid = vec.Finite(e.state) // a peer may continue from other parameters after a step diverged
	return loss
}

// restart sets v to the mean gradient of a large batch, computed in mini-batches. It draws from all samples even after
// Share: peers that share data all have them, and their mean is the common objective.
func (s *SGD) restart(params []float32) (loss float32) {
	e, all, width := s.spider, s.samples.Len(), s.samples.Features()
	clear(e.v)
	for done := 0; done < e.large; done += s.batch.Rows {
		rows := min(s.batch.Rows, e.large-done)
		b := Batch{Rows: rows, X: s.batch.X[:rows*width], Y: s.batch.Y[:rows]}
		switch {
		case e.large == all:
			s.fill(b, func(row int) int { return done + row })
		case done > 0: // the step's own mini-batch is the first one
			s.fill(b, func(int) int { return s.order.IntN(all) })
		}
		weight := float32(rows) / float32(e.large)
		loss += float32(weight * s.model.Gradient(params, b, s.grad))
		vec.Axpy(e.v, weight, s.grad)
	}
	return loss
}
