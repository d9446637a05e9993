package retention

import (
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// InPlace does the arithmetic of a Guard for a model of which the peer has no copy. It measures drift on samples and
// keeps the anchor in a Storage. The driver runs it where it runs the fragment.Store. It is not safe for concurrent
// use.
type InPlace struct {
	layout  fragment.Layout
	tensors []vec.Range

	samples []sample  // by fragment
	after   []float32 // scratch
	steps   int

	anchor storedAnchor
	held   bool    // training has been anchored since the last Reset
	failed bool    // an error of the anchor has been reported
	next   int     // fragment to move towards the anchor
	due    float64 // fragments
}

// NewInPlace returns an InPlace for a model of the given size. See Config for tensors.
func NewInPlace(params int, tensors []vec.Range, storage Storage) *InPlace {
	layout := fragment.NewLayout(params)
	return &InPlace{
		layout: layout, tensors: tensors, samples: make([]sample, layout.Count), anchor: storedAnchor{storage: storage},
	}
}

// Watch returns p for the tasks of an Access, and records every change that they make as an exchange.
func (g *InPlace) Watch(p fragment.Parameters, a protocol.Anchoring) fragment.Parameters {
	return watched{p, a.Capture, g}
}

type watched struct {
	p       fragment.Parameters
	capture bool
	*InPlace
}

func (w watched) Open(lo, hi int) ([]float32, error) {
	x, err := w.p.Open(lo, hi)
	s := &w.samples[lo/w.layout.Size]
	s.opened = pick(s.opened[:0], x)
	return x, err
}

func (w watched) Resident(lo, hi int) bool {
	memory, ok := w.p.(fragment.Resident)
	return ok && memory.Resident(lo, hi)
}

func (w watched) Commit(lo int, x []float32) error {
	w.after = pick(w.after[:0], x)
	s := &w.samples[lo/w.layout.Size]
	s.record(s.opened, w.after, w.steps)
	if w.capture {
		w.anchor.store(lo, x)
	}
	return w.p.Commit(lo, x)
}

// Add takes the values before the move from the Open during the block. The rest of that block counts as later training.
func (w watched) Add(lo, hi int, m vec.LatticeMove) (bool, error) {
	adder, ok := w.p.(fragment.Adder)
	s := &w.samples[lo/w.layout.Size]
	if !ok || w.capture || len(s.opened) == 0 {
		return false, nil
	}
	added, err := adder.Add(lo, hi, m)
	if added && len(m) > 0 {
		w.after = w.after[:0]
		for i, v := range s.opened {
			w.after = append(w.after, v+m.At(i*strideOf(hi-lo)))
		}
		s.record(s.opened, w.after, w.steps)
	}
	return added, err
}

// Reset discards the samples and the anchor. It must be called when the parameters are replaced, and at the end.
func (g *InPlace) Reset() {
	clear(g.samples)
	g.anchor.release()
	g.held, g.failed = false, false
}

// Trained follows a block of the given number of steps, with the Anchoring of its Train. If training is anchored, it
// moves some fragments of p towards the anchor. Otherwise it may return a value for protocol.Trained.Survival. After an
// error, training is unconstrained until the guard sets its next anchor.
func (g *InPlace) Trained(p fragment.Parameters, steps int, a protocol.Anchoring) (survival *float64, err error) {
	g.steps += steps
	switch {
	case a.Horizon == 0 && (g.held || g.anchor.stored != nil && !a.Capture):
		g.Reset()
	case a.Horizon == 0:
		return g.survival(), nil
	case g.failed:
	case !g.held:
		g.held, err = true, g.completeAnchor(p)
	default:
		err = g.decay(p, steps, float64(a.Horizon))
	}
	if err != nil {
		g.failed = true
		g.anchor.release() // checkpoints need the space
	}
	return nil, err
}

// survival returns the mean of the samples, or nil if too few are known.
func (g *InPlace) survival() *float64 {
	total, known := 0.0, 0
	for i := range g.samples {
		if s := &g.samples[i]; s.known {
			total, known = total+s.survival, known+1
		}
	}
	if known <= len(g.samples)/8 || g.steps < driftSamples {
		return nil
	}
	return new(total / float64(known))
}

// completeAnchor stores the fragments that no final average has supplied.
func (g *InPlace) completeAnchor(p fragment.Parameters) error {
	for index := range g.layout.Count {
		if lo, hi := g.layout.Range(index); !g.anchor.stored[lo] {
			x, err := p.Open(lo, hi)
			if err != nil {
				return err
			}
			g.anchor.store(lo, x)
		}
	}
	return g.anchor.err
}

// maxPeriod bounds the local steps between two moves of a fragment.
const maxPeriod = 64

// decay moves the fragments in rotation, so that a step ends on average horizon steps away from the anchor. A horizon
// of 1 undoes every step.
func (g *InPlace) decay(p fragment.Parameters, steps int, horizon float64) error {
	period := max(min(horizon, maxPeriod), float64(steps))
	share := float32(min(period/(horizon+float64((period-1)/2)), 1))
	for g.due += float64(steps*g.layout.Count) / period; g.due >= 1; g.due-- {
		lo, hi := g.layout.Range(g.next)
		g.next = (g.next + 1) % g.layout.Count
		x, err := p.Open(lo, hi)
		if err == nil {
			err = g.anchor.pull(lo, x, g.tensors, share)
		}
		if err == nil {
			err = p.Commit(lo, x)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
