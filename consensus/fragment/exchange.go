package fragment

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// An ask has, for each group, its scale and then askBytes unless the scale is zero. An answer has one of these tags
// for each group, and then the bytes that the tag names.
const (
	tagSample = iota // the group did not decode: samples values in float32
	tagEqual         // all differences are zero: nothing
	tagDiff          // vec.LatticeBytes of differences

	askBytes = 4 + vec.LatticeBytes // checksum and codes
	samples  = 8
)

// record is one group of a message.
type record struct {
	tag     byte // in an answer
	scale   scale
	body    []byte
	largest int32   // magnitude of a difference, in steps
	squares float64 // sum of the squared differences; an estimate with tagSample
}

// split divides data into one record per group, and reports whether the length is right. size returns the length of
// the body that follows a first byte, or -1.
func (s *runner) split(data []byte, groups int, size func(first byte) int) bool {
	s.records = slices.Grow(s.records[:0], groups)
	for len(data) > 0 && len(s.records) < groups {
		n := size(data[0])
		if n < 0 || n >= len(data) {
			return false
		}
		s.records, data = append(s.records, record{tag: data[0], body: data[1 : 1+n]}), data[1+n:]
	}
	return len(data) == 0 && len(s.records) == groups
}

func askSize(first byte) int { return min(int(first), 1) * askBytes }

func answerSize(tag byte) int {
	return [...]int{tagSample: 4 * samples, tagEqual: 0, tagDiff: vec.LatticeBytes, -1}[min(tag, tagDiff+1)]
}

func nibbles(b []byte) *[vec.LatticeBytes]byte { return (*[vec.LatticeBytes]byte)(b) }

// sampleAt returns the position in x of sample i of group g. The stride is odd, so that the samples of a matrix come
// from different columns.
func sampleAt(x []float32, g, i int) int {
	lo := g * vec.LatticeValues
	return lo + (g+37*i)%min(vec.LatticeValues, len(x)-lo)
}

func (s *runner) encode(t protocol.Task, x []float32) protocol.Outcome {
	data, peak := make([]byte, 0, s.layout.MaxData(protocol.FragmentAsk, t.Index)), float32(0)
	scales := s.scalesOf(t.Class, t.Index)
	s.classes[t.Index] = t.Class
	for g := range scales {
		body := data[len(data)+1 : len(data)+1+askBytes]
		group, c := s.group(x, g), scales[g]
		stats := s.lattice.Encode(nibbles(body[4:]), group, 1/c.step())
		if c != 0 && !c.holds(stats.Peak) {
			c = scaleFor(2 * stats.Peak / vec.LatticeRange)
			stats = s.lattice.Encode(nibbles(body[4:]), group, 1/c.step())
		}
		if !c.holds(stats.Peak) {
			c = 0
		}
		binary.LittleEndian.PutUint32(body, stats.Sum)
		scales[g], peak = c, max(peak, stats.Peak)
		data = append(data, byte(c))[:len(data)+1+askSize(byte(c))]
	}
	out := s.check(t.Index, x, peak)
	if out.Fault == 0 {
		out.Data = data
	}
	return out
}

// undecodedSquares stands in for the squared differences of a group that did not decode: three steps a value.
const undecodedSquares = 9 * vec.LatticeValues

func (s *runner) answer(t protocol.Task, x []float32) protocol.Outcome {
	if !s.split(t.Data, groupsIn(len(x)), askSize) {
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	}
	data, peak := make([]byte, 0, s.layout.MaxData(protocol.FragmentAnswer, t.Index)), float32(0)
	s.measureProgress(t, x)
	if t.Gain > 1 && !s.baselines[t.Index].set() { // progress that is not enlarged holds the faster peer back
		t.Share = 1 - (1-t.Share)/t.Gain
	}
	for g := range s.records {
		r := &s.records[g]
		peak = max(peak, s.compare(x, g, max(t.Gain, 1), data[len(data)+1:len(data)+1+vec.LatticeBytes]))
		data = append(data, r.tag)[:len(data)+1+answerSize(r.tag)]
	}
	if out := s.check(t.Index, x, peak); out.Fault != 0 {
		return out
	}
	out := s.move(t, x, 1)
	if out.Fault != 0 {
		return out
	}
	// Only a neighbour of the same speed is as far away as those that this peer asks. Steps only grow here:
	// a near neighbour must not undo what an ask has learned about a distant one.
	if out.Share == t.Share && t.Share == 0.5 && t.Gain == 0 {
		for g, scales := 0, s.scalesOf(0, t.Index); g < len(scales); g++ {
			if r := s.records[g]; r.tag != tagSample {
				scales[g] = max(scales[g], r.scale.afterDecoding(r.largest))
			}
		}
	}
	out.Data, out.Rest = data, 1-t.Share
	return out
}

// compare turns group g of an ask into that of the answer, whose bytes go to body. It returns the group's peak.
func (s *runner) compare(x []float32, g int, gain float32, body []byte) float32 {
	r := &s.records[g]
	ask, group := r.body, s.withProgress(x, g, gain)
	*r = record{tag: tagSample, scale: scale(r.tag), body: body}
	var stats vec.LatticeStats
	if r.scale == 0 {
		stats.Peak = vec.Peak(group[:])
	} else {
		stats = s.lattice.Diff(nibbles(body), nibbles(ask[4:]), group, 1/r.scale.step())
		if r.scale.holds(stats.Peak) && stats.Sum == binary.LittleEndian.Uint32(ask) {
			r.tag = tagEqual + byte(min(stats.Largest, 1))
		} else {
			stats.Squares = undecodedSquares
		}
		r.measure(stats)
	}
	if r.tag == tagSample {
		for i := range samples {
			binary.LittleEndian.PutUint32(body[4*i:], math.Float32bits(group[sampleAt(x, g, i)%vec.LatticeValues]))
		}
	}
	return stats.Peak
}

func (r *record) measure(stats vec.LatticeStats) {
	step := float64(r.scale.step())
	r.largest, r.squares = stats.Largest, float64(stats.Squares)*step*step
}

// trustedLimits is the distance, in multiples of a robust limit, up to which an answer sets the next scales.
const trustedLimits = 4

func (s *runner) apply(t protocol.Task, x []float32) protocol.Outcome {
	scales := s.scalesOf(s.classes[t.Index], t.Index)
	if !s.split(t.Data, len(scales), answerSize) {
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	}
	for g := range s.records {
		r := &s.records[g]
		r.scale = scales[g]
		switch {
		case r.tag == tagSample && peakOf(r.body) <= math.MaxFloat32:
			for i := range samples {
				d := float64(x[sampleAt(x, g, i)]) - float64(floatAt(r.body, i))
				r.squares += float64(d * d * (vec.LatticeValues / samples))
			}
		case r.tag == tagSample || r.scale == 0:
			return protocol.Outcome{Fault: protocol.FaultMalformed}
		case r.tag == tagDiff:
			r.measure(vec.LatticeMeasure(nibbles(r.body)))
		}
	}
	s.measureProgress(t, x)
	out := s.move(t, x, -1)
	// An attacker must not make the steps too coarse for honest differences.
	if out.Fault != 0 || t.Robust && out.Distance > trustedLimits*t.Limit {
		return out
	}
	typical := out.Distance * out.Distance / float64(len(scales))
	for g, r := range s.records {
		if r.tag == tagSample {
			scales[g] = r.scale.afterSample(math.Sqrt(max(r.squares, typical) / vec.LatticeValues))
		} else {
			scales[g] = r.scale.afterDecoding(r.largest)
		}
	}
	return out
}
