package retention

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/vec"
)

// InPlace does the arithmetic of a Guard for a model of which the agent has no copy. It measures drift on samples and
// keeps the anchor in a file. Its methods run on the worker's goroutine.
type InPlace struct {
	layout  fragment.Layout
	tensors []vec.Range

	samples []sample  // by fragment
	after   []float32 // scratch
	steps   int

	anchor anchorFile
	held   bool    // training has been anchored since the last Reset
	failed bool    // an error of the anchor has been reported
	next   int     // fragment to move towards the anchor
	due    float64 // fragments

	horizon  atomic.Int64            // in local steps, set by the Guard; 0: training is unconstrained
	closing  atomic.Bool             // a neighbour is in its final average, whose results become the anchor
	survival atomic.Pointer[float64] // not multiplied by the number of peers; nil: unknown
}

// UseInPlace makes the guard work without vectors. The caller passes the result to the worker.
func (r *Guard) UseInPlace(params int, spool checkpoint.Spool) *InPlace {
	layout := fragment.NewLayout(params)
	r.inPlace = &InPlace{
		layout: layout, tensors: r.tensors, samples: make([]sample, layout.Count), anchor: anchorFile{spool: spool},
	}
	return r.inPlace
}

// trainedInPlace is Trained without vectors. Drift counts as low until it is measured.
func (r *Guard) trainedInPlace(steps uint64) {
	if survival := r.inPlace.survival.Swap(nil); survival != nil && !r.Alone() && !r.Anchored() {
		r.survival = *survival * float64(len(r.present)+len(r.Finished)+1)
		r.high = r.survival < driftLimit
	}
	horizon := 0.0
	if r.updateAnchor(); r.Anchored() {
		r.AnchorAge += steps
		horizon = min(r.horizon(), math.MaxInt32)
	} else if !r.Alone() {
		r.Together += steps
	}
	r.inPlace.horizon.Store(int64(horizon))
	if !slices.Contains(r.present, r.finishing) {
		r.finishing = ""
	}
	r.inPlace.closing.Store(r.finishing != "" && r.high && !r.Anchored())
}

// Finishing records that a neighbour has begun its final average. Without a moving average, the anchor must come from
// those exchanges: by the time the neighbour has left, a few local steps have already lost some of its data.
func (r *Guard) Finishing(peer consensus.Peer) { r.finishing = peer }

// Watch returns p, and records every change that is made through the result as an exchange.
func (g *InPlace) Watch(p fragment.Parameters) fragment.Parameters { return watched{p, g} }

type watched struct {
	p fragment.Parameters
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
	if w.closing.Load() {
		w.anchor.store(lo, x)
	}
	return w.p.Commit(lo, x)
}

// Reset discards the samples and the anchor. It must be called when the parameters are replaced, and at the end.
func (g *InPlace) Reset() {
	clear(g.samples)
	g.anchor.release()
	g.held, g.failed = false, false
}

// Trained follows a block. If training is anchored, it moves some fragments of p towards the anchor. After an error,
// training is unconstrained until the guard sets its next anchor.
func (g *InPlace) Trained(p fragment.Parameters, steps int) (err error) {
	g.steps += steps
	switch horizon := g.horizon.Load(); {
	case horizon == 0 && (g.held || g.anchor.stored != nil && !g.closing.Load()):
		g.Reset()
	case horizon == 0:
		g.measure()
	case g.failed:
	case !g.held:
		g.held, err = true, g.completeAnchor(p)
	default:
		err = g.decay(p, steps, float64(horizon))
	}
	if err != nil {
		g.failed = true
		g.anchor.release() // checkpoints need the space
	}
	return err
}

func (g *InPlace) measure() {
	total, known := 0.0, 0
	for i := range g.samples {
		if survival, ok := g.samples[i].survival(); ok {
			total, known = total+survival, known+1
		}
	}
	if known > len(g.samples)/8 && g.steps >= driftSamples {
		g.survival.Store(new(total / float64(known)))
	}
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
	share := float32(min(period/(horizon+(period-1)/2), 1))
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
