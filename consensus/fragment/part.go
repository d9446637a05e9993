package fragment

import (
	"encoding/binary"
	"math"
	"slices"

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
	var part []float32
	var missing []byte
	if t.Compact {
		part, missing = s.expandPatch(t.Data, s.patchBase(t, x))
	} else if len(t.Data) == 4*len(x) {
		part = appendDecoded(nil, t.Data)
	}
	peak := vec.Peak(part)
	switch {
	case part == nil || !(peak <= math.MaxFloat32):
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	case t.Limit > 0 && float64(peak) > t.Limit && float64(peak) > t.Limit*float64(vec.Peak(x)):
		return protocol.Outcome{Fault: protocol.FaultExploded}
	case t.Expect != nil && missing != nil:
		return protocol.Outcome{Data: missing}
	case t.Expect != nil && Hash(part) != t.Expect.Hash:
		return protocol.Outcome{Fault: protocol.FaultMalformed}
	}
	copy(x, part)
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
	return part
}

func appendDecoded(x []float32, data []byte) []float32 {
	x = slices.Grow(x, len(data)/4)
	for ; len(data) >= 4; data = data[4:] {
		x = append(x, floatAt(data, 0))
	}
	return x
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
