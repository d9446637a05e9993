package fragment

import (
	"encoding/binary"
	"math"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

func (s *runner) read(t protocol.Task, x []float32) protocol.Outcome {
	out := s.check(t.Index, x, vec.Peak(x))
	switch {
	case out.Fault != 0:
	case t.Compact:
		return s.readPatch(t, x)
	default:
		out.Data = appendFloats(make([]byte, 0, 4*len(x)), x)
	}
	return out
}

func (s *runner) write(t protocol.Task, x []float32) protocol.Outcome {
	part, missing := t.Data, []byte(nil)
	if t.Compact {
		part, missing = s.expandPatch(t.Data, s.patchBase(t, x))
	}
	peak := peakOf(part)
	switch {
	case len(part) != 4*len(x) || !(peak <= math.MaxFloat32):
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	case t.Limit > 0 && float64(peak) > t.Limit && float64(peak) > t.Limit*float64(vec.Peak(x)):
		return protocol.Outcome{Fault: protocol.FaultExploded}
	case t.Expect != nil && missing != nil:
		return protocol.Outcome{Data: missing}
	case t.Expect != nil && hashOfPart(part) != t.Expect.Hash:
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	}
	for i := range x {
		x[i] = floatAt(part, i)
	}
	s.peaks[t.Index] = max(peak, 1)
	s.baselines[t.Index] = baseline{}
	for class := range s.scales {
		clear(s.scalesOf(class, t.Index))
	}
	return protocol.Outcome{Share: 1, Data: missing}
}

// patchBase returns the values to which the patch of a task applies. It does not change x.
func (s *runner) patchBase(t protocol.Task, x []float32) []float32 {
	if t.Expect == nil || t.Expect.Patch == nil {
		return x
	}
	part, _ := s.expandPatch(t.Expect.Patch, x)
	if part == nil {
		return x
	}
	base := make([]float32, len(x))
	for i := range base {
		base[i] = floatAt(part, i)
	}
	return base
}

// hashOfPart is Hash for encoded values.
func hashOfPart(data []byte) uint64 {
	sum := uint64(hashOffset)
	for ; len(data) >= 4; data = data[4:] {
		sum = (sum ^ uint64(binary.LittleEndian.Uint32(data))) * hashPrime
	}
	return sum
}

func appendFloats(data []byte, x []float32) []byte {
	for _, v := range x {
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(v))
	}
	return data
}

func floatAt(data []byte, i int) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
}

// peakOf is vec.Peak for encoded values.
func peakOf(data []byte) float32 {
	peak := uint32(0)
	for ; len(data) >= 4; data = data[4:] {
		peak = max(peak, binary.LittleEndian.Uint32(data)&math.MaxInt32)
	}
	return math.Float32frombits(peak)
}
