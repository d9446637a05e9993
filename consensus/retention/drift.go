package retention

import (
	"math"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// drift measures client drift: the part of a peer's local updates that mixing cancels because its neighbours have
// different data. When those neighbours leave, nothing cancels it, and the peer forgets their data within tens of
// steps.
type drift struct {
	tensors []vec.Range // see Config

	mean   []float32 // moving average of the estimate; nil until the first mix
	sum    []float32 // sum of local updates, decayed at the same rate; constant while anchored
	anchor []float32 // mean at the time the neighbours left; nil: training is unconstrained

	pending  int  // local steps since mean was updated
	measured int  // local steps in sum
	high     bool // mixing cancels most of sum, or it is too early to tell
	// survival is the smoothed share of sum that mixing leaves, times the number of peers: about 1 for independent
	// updates, 0 for opposed ones and until it is measured.
	survival float64
	// credit is what survival lacks because its average begins at 0. It is 1 before any measurement, then the mean
	// of the measurements until survival has a value, and from then on it decays.
	credit float64
}

const (
	driftWindow  = 100 // span of the moving averages in local steps, once the run is long enough
	driftBlocks  = 8   // span in blocks, if that is longer
	driftStride  = 4   // minimum local steps between updates, each of which reads three vectors
	driftSamples = 30  // local steps before the measurement counts
	// driftLimit is the survival below which drift is high.
	driftLimit = 0.7
)

// record adds the weighted update of a block to sum, without the correction that the recipe applied to it.
func (d *drift) record(job protocol.Train, done protocol.Trained, weight float32) {
	vec.MoveInto(d.sum, d.sum, weight, job.Params, done.Params)
	if job.Drift != nil {
		vec.Axpy(d.sum, -float32(done.Steps), job.Drift)
	}
	d.pending += done.Steps
	d.measured += done.Steps
}

// update advances the averages with x, the estimate after a mix among the given number of peers.
func (d *drift) update(x []float32, peers int) {
	if d.mean == nil {
		d.mean, d.sum = vec.Clone(x), make([]float32, len(x))
		d.pending, d.measured, d.high = 0, 0, true
		d.credit = 1
	}
	if d.pending < driftStride {
		return
	}
	window := min(driftWindow, d.measured/20)
	window = max(window, min(driftBlocks*d.pending, d.measured/8))
	rate := float32(d.pending) / float32(d.pending+window)
	steps := d.pending
	d.pending = 0
	if d.anchor == nil {
		now := min(max(d.moved(x)*float64(peers), -1), 1)
		if d.survival == 0 {
			d.credit += float64(float64(steps) / float64(max(d.measured, steps)) * (now - d.credit))
		}
		if d.measured >= driftSamples {
			d.survival += float64(float64(rate) / 2 * (now - d.survival))
			d.credit -= float64(float64(rate) / 2 * d.credit)
		}
		d.high = d.survival < driftLimit
		vec.Axpy(d.sum, -rate, d.sum)
	}
	vec.MoveInto(d.mean, d.mean, rate, d.mean, x)
}

// skewed reports whether drift is high by measurement, and not for lack of one.
func (d *drift) skewed() bool { return d.high && d.survival+d.credit < driftLimit }

// moved returns how far the estimate moved along sum, as a fraction of sum. Tensors are weighted by size, not by
// magnitude, so that batch normalisation statistics do not dominate.
func (d *drift) moved(x []float32) float64 {
	total, size := 0.0, 0
	for _, t := range d.tensors {
		if share, ok := d.along(t, d.mean, x); ok {
			total += float64(share * float64(t.Hi-t.Lo))
			size += t.Hi - t.Lo
		}
	}
	return total / float64(max(size, 1))
}

// along returns the projection of to - from on sum in one tensor, as a multiple of sum, and whether it is defined.
func (d *drift) along(t vec.Range, from, to []float32) (float64, bool) {
	var dot, norm float64
	for i := t.Lo; i < t.Hi; i++ {
		s := float64(d.sum[i])
		dot += float64(s * float64(to[i]-from[i]))
		norm += float64(s * s)
	}
	if norm == 0 || math.IsNaN(dot/norm) {
		return 0, false
	}
	return dot / norm, true
}

// constrain returns the result of a block without its component along sum, as in A-GEM (1812.00420), and decayed
// towards the anchor with a time constant of horizon local steps, as in FedProx (1812.06127). The share leak of
// that component stays.
func (d *drift) constrain(from []float32, done protocol.Trained, horizon, leak float64) []float32 {
	pull := float32(1 - vec.Exp(-float64(done.Steps)/horizon))
	x := vec.Clone(done.Params)
	for _, t := range d.tensors {
		share, _ := d.along(t, from, x)
		for i := t.Lo; i < t.Hi; i++ {
			x[i] -= float32(float32(share*(1-leak)) * d.sum[i])
			x[i] += float32(pull * (d.anchor[i] - x[i]))
		}
	}
	d.pending += done.Steps
	return x
}

// Model returns the best approximation of the shared model. Under high drift the estimate x oscillates between the
// peers' optima, so Model returns its moving average.
func (d *drift) Model(x []float32) []float32 {
	// In the first steps the mean averages almost nothing, and only lacks those since its last update.
	early := d.measured < driftSamples && d.pending > 0 && d.pending < driftStride && d.anchor == nil
	if !d.high || d.mean == nil || early {
		return x
	}
	x = vec.Clone(x)
	for _, t := range d.tensors {
		copy(x[t.Lo:t.Hi], d.mean[t.Lo:t.Hi])
	}
	return x
}

// restart resets the averages to x and keeps the measured survival.
func (d *drift) restart(x []float32) {
	copy(d.mean, x)
	clear(d.sum)
	d.measured, d.pending = max(0, d.measured-d.pending), 0
}

// reset discards the measurement.
func (d *drift) reset() { *d = drift{tensors: d.tensors} }
