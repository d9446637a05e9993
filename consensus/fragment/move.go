package fragment

import (
	"math"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// A fragment's magnitude is its Euclidean length, or that of values of minValue if it is near zero. A difference is
// clipped at Task.Limit, but always at maxLimit magnitudes, and without Task.Robust never below minLimit.
const (
	minValue = 0.01
	minLimit = 0.01
	maxLimit = 2
)

// move adds the task's share of the differences in s.records to x, times sign and within the task's limit.
func (s *runner) move(t protocol.Task, x []float32, sign float32) protocol.Outcome {
	out, decoded := protocol.Outcome{Norm: sampledNorm(x)}, 0
	for _, r := range s.records {
		out.Distance += r.squares
		if r.tag != tagSample {
			decoded++
		}
	}
	out.Distance, out.Decoded = math.Sqrt(out.Distance), float64(decoded)/float64(len(s.records))
	root := math.Sqrt(float64(len(s.records) * vec.LatticeValues))
	if !(out.Distance <= MaxGrowth*root*float64(max(s.peaks[t.Index], 1)) && out.Norm <= math.MaxFloat64) {
		if own := s.check(t.Index, x, vec.Peak(x)); own.Fault != 0 {
			return own
		}
		out.Fault = protocol.FaultExploded
		return out
	}
	factor := float32(clip(t, out.Distance, max(out.Norm, minValue*root)))
	if decoded > 0 {
		out.Share = t.Share * factor
	}
	if s.overlaps {
		s.postpone(t.Index, sign*out.Share)
		return out
	}
	for g, r := range s.records {
		if r.tag == tagSample || out.Share == 0 {
			continue
		}
		if t.Gain > 1 && s.progress[g].step != 0 {
			progress := t.Trained - s.baselines[t.Index].groups[g].trained
			out.Enlarged += float64(factor*(t.Gain-1)) * progress / float64(decoded)
		}
		group := s.withProgress(x, g, 1+float32(factor*max(t.Gain-1, 0)))
		if r.tag == tagDiff {
			vec.LatticeAdd(group, nibbles(r.body), sign*out.Share*r.scale.step())
		}
		if group == &s.padded || group == &s.scratch {
			copy(x[g*vec.LatticeValues:], group[:])
		}
	}
	s.renewBaseline(t, x)
	return out
}

// clip returns the factor on a difference of the given length.
func clip(t protocol.Task, distance, magnitude float64) float64 {
	limit := min(t.Limit, maxLimit*magnitude)
	if !t.Robust {
		limit = max(limit, minLimit*magnitude)
	}
	if distance <= limit {
		return 1
	}
	if ratio := t.Limit / distance; t.Robust && ratio < 1 {
		return limit / distance * ratio
	}
	return limit / distance
}

// sampledNorm estimates the Euclidean length of x from at most 256 values.
func sampledNorm(x []float32) float64 {
	sum, count := 0.0, 0
	for i := 0; i < len(x); i += divideUp(len(x), 256) | 1 {
		sum, count = sum+float64(float64(x[i])*float64(x[i])), count+1
	}
	return math.Sqrt(sum * float64(len(x)) / float64(count))
}
