package retention

import (
	"io"
	"math"
	"slices"
	"sync/atomic"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

// InPlace does the arithmetic of a Guard for a model of which the agent has no copy. It measures drift on samples and
// keeps the anchor in a file. Its methods run on the worker's goroutine.
type InPlace struct {
	layout  fragment.Layout
	tensors []vec.Range
	spool   checkpoint.Spool

	samples       []sample // by fragment
	before, after []float32
	steps         int

	anchor *checkpoint.Staged // the parameters in float32
	failed bool               // the anchor could not be kept
	next   int                // fragment to move towards the anchor
	due    float64            // fragments

	horizon  atomic.Int64            // in local steps, set by the Guard; 0: training is unconstrained
	survival atomic.Pointer[float64] // not multiplied by the number of peers; nil: unknown
}

// UseInPlace makes the guard work without vectors. The caller passes the result to the worker.
func (r *Guard) UseInPlace(params int, spool checkpoint.Spool) *InPlace {
	layout := fragment.NewLayout(params)
	r.inPlace = &InPlace{layout: layout, tensors: r.tensors, spool: spool, samples: make([]sample, layout.Count)}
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
}

// Watch returns p, and records every change that is made through the result as an exchange.
func (g *InPlace) Watch(p fragment.Parameters) fragment.Parameters { return watched{p, g} }

type watched struct {
	p fragment.Parameters
	*InPlace
}

func (w watched) Open(lo, hi int) ([]float32, error) {
	x, err := w.p.Open(lo, hi)
	w.before = pick(w.before[:0], x)
	return x, err
}

func (w watched) Commit(lo int, x []float32) error {
	w.after = pick(w.after[:0], x)
	w.samples[lo/w.layout.Size].record(w.before, w.after, w.steps)
	return w.p.Commit(lo, x)
}

// Reset discards the samples and the anchor. It must be called when the parameters are replaced, and at the end.
func (g *InPlace) Reset() {
	clear(g.samples)
	g.anchor.Release()
	g.anchor, g.failed = nil, false
}

// Trained follows a block. If training is anchored, it moves some fragments of p towards the anchor. After an error,
// training is unconstrained until the guard sets its next anchor.
func (g *InPlace) Trained(p fragment.Parameters, steps int) (err error) {
	g.steps += steps
	switch horizon := g.horizon.Load(); {
	case horizon == 0 && (g.anchor != nil || g.failed):
		g.Reset()
	case horizon == 0:
		g.measure()
	case g.failed:
	case g.anchor == nil:
		g.anchor, err = g.spool.Write(func(w io.Writer) error { return g.write(w, p) })
	default:
		err = g.anchor.Read(func(r *io.SectionReader) error { return g.decay(p, r, steps, float64(horizon)) })
	}
	g.failed = g.failed || err != nil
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

// chunk is the number of values that are converted at a time.
const chunk = 1 << 14

func (g *InPlace) write(w io.Writer, p fragment.Parameters) error {
	raw := make([]byte, 4*chunk)
	for index := range g.layout.Count {
		x, err := p.Open(g.layout.Range(index))
		if err != nil {
			return err
		}
		for values := range slices.Chunk(x, chunk) {
			tensor.F32.Write(raw[:4*len(values)], values)
			if _, err := w.Write(raw[:4*len(values)]); err != nil {
				return err
			}
		}
	}
	return nil
}

// maxPeriod bounds the local steps between two moves of a fragment.
const maxPeriod = 64

// decay moves the fragments in rotation, so that they are on average horizon local steps away from the anchor.
func (g *InPlace) decay(p fragment.Parameters, anchor io.ReaderAt, steps int, horizon float64) error {
	period := max(min(horizon, maxPeriod), float64(steps))
	share := float32(min(period/(horizon+period/2), 1))
	for g.due += float64(steps*g.layout.Count) / period; g.due >= 1; g.due-- {
		lo, hi := g.layout.Range(g.next)
		g.next = (g.next + 1) % g.layout.Count
		x, err := p.Open(lo, hi)
		if err == nil {
			err = g.move(x, lo, anchor, share)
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

// move moves x, which starts at parameter lo, a share of the way to the anchor.
func (g *InPlace) move(x []float32, lo int, anchor io.ReaderAt, share float32) error {
	raw, values := make([]byte, 4*min(chunk, len(x))), make([]float32, min(chunk, len(x)))
	for _, t := range g.tensors {
		for at, end := max(t.Lo, lo), min(t.Hi, lo+len(x)); at < end; at += chunk {
			n := min(chunk, end-at)
			if _, err := anchor.ReadAt(raw[:4*n], 4*int64(at)); err != nil {
				return err
			}
			tensor.F32.Read(values[:n], raw[:4*n])
			for i, own := 0, x[at-lo:][:n]; i < n; i++ {
				own[i] += float32(share * (values[i] - own[i]))
			}
		}
	}
	return nil
}
