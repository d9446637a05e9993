package job

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// A sample has up to sampleRuns ranges of runLength parameters. Scattered values would be as many copies from a GPU.
const sampleRuns, runLength = 64, 64

// SampleOf returns the parameters whose updates peers compare, given the ranges that hold tensors other than counters.
// All peers derive the same.
func SampleOf(tensors []vec.Range) []vec.Range {
	runsIn := func(t vec.Range) int { return (t.Hi - t.Lo + runLength - 1) / runLength }
	all := 0
	for _, t := range tensors {
		all += runsIn(t)
	}
	var sample []vec.Range
	random, count, first := seed.Stream(0, "job", "sample"), min(all, sampleRuns), 0
	for i := range count {
		lo, hi := i*all/count, (i+1)*all/count
		run := lo + random.IntN(hi-lo)
		for ; run >= first+runsIn(tensors[0]); tensors = tensors[1:] {
			first += runsIn(tensors[0])
		}
		start := tensors[0].Lo + (run-first)*runLength
		sample = append(sample, vec.Range{Lo: start, Hi: min(start+runLength, tensors[0].Hi)})
	}
	return sample
}

// Gather returns the parameters at the positions of a sample.
func Gather(sample []vec.Range, params []float32) []float32 {
	values := make([]float32, 0, len(sample)*runLength)
	for _, r := range sample {
		values = append(values, params[r.Lo:r.Hi]...)
	}
	return values
}

// Change returns after - before at the positions of a sample.
func Change(sample []vec.Range, before, after []float32) []float32 {
	change := make([]float32, 0, len(sample)*runLength)
	for _, r := range sample {
		for i := r.Lo; i < r.Hi; i++ {
			change = append(change, after[i]-before[i])
		}
	}
	return change
}

// sketch summarises a peer's recent updates, without the moves of exchanges. It adds the sampled values into
// protocol.SketchSize sums with random signs, which preserves the cosine between two peers' updates.
type sketch struct {
	sample []vec.Range
	recent []float32 // decayed sum of the changes
	signs  []float32
	latest []byte // nil: there is none
}

// maxRunShare bounds the norm of one range, relative to the median. Running statistics change far more than weights,
// and alike at all peers.
const maxRunShare = 4

func newSketch(sample []vec.Range) sketch {
	s, random := sketch{sample: sample}, seed.Stream(0, "job", "signs")
	for _, r := range sample {
		for range r.Hi - r.Lo {
			s.signs = append(s.signs, float32(2*random.IntN(2)-1))
		}
	}
	s.recent = make([]float32, len(s.signs))
	return s
}

func (s *sketch) reset() {
	if s.latest != nil {
		clear(s.recent)
		s.latest = nil
	}
}

// add records the change over some steps, and forgets earlier ones with a time constant of window steps.
func (s *sketch) add(change []float32, steps, window float64) {
	if len(change) != len(s.recent) || !vec.Finite(change) {
		s.reset()
		return
	}
	keep := float32(0)
	if window > 1 {
		keep = float32(vec.Exp(steps * vec.Log(1-1/window)))
	}
	vec.Combine(s.recent, change, keep, s.recent)
	var sums [protocol.SketchSize]float64
	at, peak := 0, 0.0
	for run, scale := range scales(s.sample, s.recent) {
		for end := at + s.sample[run].Hi - s.sample[run].Lo; at < end; at++ {
			sums[at%len(sums)] += float64(scale * float64(s.signs[at]*s.recent[at]))
		}
	}
	for _, sum := range sums {
		peak = max(peak, math.Abs(sum))
	}
	if s.latest = nil; !(peak > 0 && peak <= math.MaxFloat32) {
		clear(s.recent)
		return
	}
	s.latest = make([]byte, len(sums))
	for i, sum := range sums {
		s.latest[i] = byte(int8(math.Round(sum / peak * math.MaxInt8)))
	}
}

// scales returns the factor for each range of an update that enforces maxRunShare.
func scales(sample []vec.Range, update []float32) []float64 {
	norms, rest := make([]float64, len(sample)), update
	for run, r := range sample {
		for _, v := range rest[:r.Hi-r.Lo] {
			norms[run] += float64(float64(v) * float64(v))
		}
		norms[run], rest = math.Sqrt(norms[run]), rest[r.Hi-r.Lo:]
	}
	changed := slices.DeleteFunc(slices.Clone(norms), func(norm float64) bool { return norm == 0 })
	slices.Sort(changed)
	for run, norm := range norms {
		if norm > 0 {
			norms[run] = min(maxRunShare*changed[len(changed)/2]/norm, 1)
		}
	}
	return norms
}

// similarity averages the cosine between this peer's updates and a neighbour's.
type similarity struct {
	cosine  float64
	covered float64 // steps of the fastest peer up to the last sample; 0: there was none
	steps   float64 // since then
	arrival float64 // the cosine when the neighbour's last sketch arrived
	arrived bool    // that was after this peer's last step
}

const (
	// fullSimilarity is the cosine from which the gain is 1. A new neighbour starts there.
	fullSimilarity = 0.5
	// priorSteps is the weight of that start, in steps.
	priorSteps = 2
	// similarityWindow is the least number of steps over which the cosine is averaged.
	similarityWindow = 16
)

func newSimilarity() similarity { return similarity{cosine: fullSimilarity} }

// theirStep compares a neighbour's new sketch with this peer's latest.
func (s *similarity) theirStep(own, theirs []byte) {
	if own != nil && theirs != nil {
		s.arrival, s.arrived = cosine(own, theirs), true
	}
}

// ownStep adds a sample after this peer's block. The neighbour's sketch is either from the same step as this peer's
// new one or from the same as its previous one, so the larger of the two cosines counts, by magnitude.
func (s *similarity) ownStep(own, theirs []byte, steps, interval float64) {
	if s.steps += steps; own == nil || theirs == nil || !s.arrived {
		return
	}
	sample := cosine(own, theirs)
	if math.Abs(s.arrival) > math.Abs(sample) {
		sample = s.arrival
	}
	window := min(max(similarityWindow, interval), priorSteps+s.covered)
	s.cosine += float64((sample - s.cosine) * s.steps / (s.steps + window))
	s.covered, s.arrived, s.steps = s.covered+s.steps, false, 0
}

// cosine returns the cosine between two sketches. It is 1 if either is zero.
func cosine(a, b []byte) float64 {
	var ab, aa, bb int64
	for i := range a {
		x, y := int64(int8(a[i])), int64(int8(b[i]))
		ab, aa, bb = ab+x*y, aa+x*x, bb+y*y
	}
	if aa == 0 || bb == 0 {
		return 1
	}
	return float64(ab) / math.Sqrt(float64(aa*bb))
}
