package fragment

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// An ask has, for each group, its scale and then askBytes or narrowAskBytes unless the scale is zero. An answer has one
// of these tags for each group, and then the bytes that the tag names.
const (
	tagSample = iota // the group did not decode: samples values in float32
	tagEqual         // all differences are zero: nothing
	tagDiff          // vec.LatticeBytes of differences

	askBytes       = 4 + vec.LatticeBytes // checksum and codes
	narrowAskBytes = 4 + vec.NarrowBytes
	samples        = 8
)

// lastAsk is how a fragment was last encoded.
type lastAsk struct {
	class  int
	narrow bool
}

// record is one group of a message.
type record struct {
	tag     byte // in an answer
	scale   scale
	body    []byte
	largest int32   // magnitude of a difference, in steps
	squares float64 // sum of the squared differences; an estimate with tagSample
}

// bodySizes gives the length of the body that follows each first byte of a record, or -1.
type bodySizes [256]int16

func sizesOf(others int16, first ...int16) *bodySizes {
	sizes := bodySizes(slices.Repeat([]int16{others}, len(bodySizes{})))
	copy(sizes[:], first)
	return &sizes
}

var (
	askSizes    = map[bool]*bodySizes{false: sizesOf(askBytes, 0), true: sizesOf(narrowAskBytes, 0)} // by Task.Compact
	answerSizes = sizesOf(-1, 4*samples, 0, vec.LatticeBytes)
)

// split divides data into one record per group, and reports whether the length is right.
func (s *runner) split(data []byte, groups int, sizes *bodySizes) bool {
	s.records = slices.Grow(s.records[:0], groups)
	for len(data) > 0 && len(s.records) < groups {
		n := int(sizes[data[0]])
		if n < 0 || n >= len(data) {
			return false
		}
		// The inner loop's addresses do not depend on the data, so the processor overlaps its cache misses.
		for n < len(data) && len(s.records) < groups && int(sizes[data[0]]) == n {
			s.records, data = append(s.records, record{tag: data[0], body: data[1 : 1+n]}), data[1+n:]
		}
	}
	return len(data) == 0 && len(s.records) == groups
}

func nibbles(b []byte) *[vec.LatticeBytes]byte { return (*[vec.LatticeBytes]byte)(b) }

// sampleAt returns the position in x of sample i of group g. The stride is odd, so that the samples of a matrix come
// from different columns.
func sampleAt(x []float32, g, i int) int {
	lo := g * vec.LatticeValues
	return lo + (g+37*i)%min(vec.LatticeValues, len(x)-lo)
}

func (s *runner) encode(t protocol.Task, x []float32) protocol.Outcome {
	data, peak := s.buffer(), float32(0)
	scales := s.scalesOf(t.Class, t.Index)
	s.asks[t.Index] = lastAsk{t.Class, t.Compact}
	for g := range scales {
		group, c := s.group(x, g), scales[g].forAsk(t.Compact)
		stats := s.lattice.Encode(&s.codes, group, 1/c.step())
		if c != 0 && !c.holds(stats.Peak) {
			scales[g] = scaleFor(2 * stats.Peak / vec.LatticeRange)
			c = scales[g].forAsk(t.Compact)
			stats = s.lattice.Encode(&s.codes, group, 1/c.step())
		}
		switch peak = max(peak, stats.Peak); {
		case c == 0 || !c.holds(stats.Peak):
			scales[g], data = 0, append(data, 0)
		case t.Compact:
			data = binary.LittleEndian.AppendUint32(append(data, byte(c)), stats.Sum)[:len(data)+1+narrowAskBytes]
			s.lattice.Narrow((*[vec.NarrowBytes]byte)(data[len(data)-vec.NarrowBytes:]), &s.codes)
		default:
			data = s.appendCodes(data, c, stats.Sum)
		}
	}
	out := s.check(t.Index, x, peak)
	if out.Fault == 0 {
		out.Data = data
	}
	return out
}

// appendCodes appends the record of the group that was last encoded.
func (s *runner) appendCodes(data []byte, c scale, sum uint32) []byte {
	return append(binary.LittleEndian.AppendUint32(append(data, byte(c)), sum), s.codes[:]...)
}

// undecodedSquares stands in for the squared differences of a group that did not decode: three steps a value.
const undecodedSquares = 9 * vec.LatticeValues

func (s *runner) answer(t protocol.Task, x []float32) protocol.Outcome {
	if !s.split(t.Data, groupsIn(len(x)), askSizes[t.Compact]) {
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	}
	data, peak := s.buffer(), float32(0)
	s.measureProgress(t, x)
	if t.Gain > 1 && !s.baselines[t.Index].set() { // progress that is not enlarged holds the faster peer back
		t.Share = 1 - (1-t.Share)/t.Gain
	}
	t.Gain = s.gainWithinRoom(t)
	for g := range s.records {
		r := &s.records[g]
		peak = max(peak, s.compare(x, g, &t, data[len(data)+1:len(data)+1+vec.LatticeBytes]))
		data = append(data, r.tag)[:len(data)+1+int(answerSizes[r.tag])]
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
func (s *runner) compare(x []float32, g int, t *protocol.Task, body []byte) float32 {
	r := &s.records[g]
	ask, group := r.body, s.withProgress(x, g, max(t.Gain, 1))
	*r = record{tag: tagSample, scale: scale(r.tag), body: body}
	var stats vec.LatticeStats
	if r.scale == 0 {
		stats.Peak = vec.Peak(group[:])
	} else {
		inverse := 1 / r.scale.step()
		codes, complete := s.codesOf(ask[4:], group, inverse)
		stats = s.lattice.Diff(nibbles(body), codes, group, inverse)
		if complete && r.scale.holds(stats.Peak) && stats.Sum == binary.LittleEndian.Uint32(ask) {
			if t.Nearest {
				s.nearestDiff(nibbles(body), codes, group, inverse)
				measured := vec.LatticeMeasure(nibbles(body))
				stats.Largest = measured.Largest
				stats.Squares = measured.Squares
			}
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

// nearestDiff replaces the result of Lattice.Diff, which omits differences of less than a step, by the difference of
// two roundings. That is right on average.
func (s *runner) nearestDiff(diff, codes *[vec.LatticeBytes]byte, y *[vec.LatticeValues]float32, inverse float32) {
	s.lattice.Encode(diff, y, inverse)
	for i, code := range codes {
		diff[i] = (code-diff[i])&0x0f | (code&0xf0 - diff[i]&0xf0)
	}
}

// codesOf returns the 4-bit codes of a group of an ask, and reports whether they could be restored.
func (s *runner) codesOf(sent []byte, y *[vec.LatticeValues]float32, inverse float32) (*[vec.LatticeBytes]byte, bool) {
	if len(sent) == vec.LatticeBytes {
		return nibbles(sent), true
	}
	return &s.codes, s.lattice.Widen(&s.codes, (*[vec.NarrowBytes]byte)(sent), y, inverse)
}

func (r *record) measure(stats vec.LatticeStats) {
	step := float64(r.scale.step())
	r.largest, r.squares = stats.Largest, float64(stats.Squares)*step*step
}

// trustedLimits is the distance, in multiples of a robust limit, up to which an answer sets the next scales.
const trustedLimits = 4

func (s *runner) apply(t protocol.Task, x []float32) protocol.Outcome {
	ask := s.asks[t.Index]
	scales := s.scalesOf(ask.class, t.Index)
	if !s.split(t.Data, len(scales), answerSizes) {
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	}
	for g := range s.records {
		r := &s.records[g]
		r.scale = scales[g].forAsk(ask.narrow)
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
