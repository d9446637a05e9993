package codec

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/vec"
)

// The first byte of a slim frame says where its core set is.
const (
	coreInBase byte = iota
	coreInFrame
)

// maxCoreAge is the number of slim frames that use one core set. With the paper's 20, the other values lag so far
// that gamma must be halved.
const maxCoreAge = 8

var errMalformed = errors.New("codec: malformed frame")

// encodeFrame returns the frame of e and what the receiver will decode. The frame is nil if e must be sent in full.
func (c *Coder) encodeFrame(e protocol.Estimate, base *version, fragment int) ([]byte, *version) {
	x := e.Params
	full := &version{seq: e.Seq, decoded: x}
	if base == nil && c.needsBase() {
		return nil, full
	}

	var frame []byte
	switch c.codec.Kind {
	case vec.BF16:
		frame = vec.AppendBF16(make([]byte, 0, 2*len(x)), x)
	case vec.TopK:
		chosen := vec.Largest(x, base.decoded, c.count(c.codec.Keep))
		frame = vec.AppendAt(vec.AppendIndices(nil, chosen), x, base.decoded, chosen)
	case vec.Slim:
		frame = c.encodeSlim(e, base)
	case vec.Fragment:
		frame = vec.AppendPart(binary.AppendUvarint(nil, uint64(fragment)), x, c.fragmentRange(fragment, len(x)))
	default:
		frame = make([]byte, 0, len(x)+4*(len(x)/c.codec.Block+1))
		frame = vec.AppendInt8(frame, x, base.decoded, c.codec.Block)
	}
	v, err := c.decodeFrame(c.self, e.Seq, frame, base)
	if err != nil { // the values overflow the encoding
		return nil, full
	}
	v.exact = x
	return frame, v
}

func (c *Coder) decodeFrame(from protocol.Peer, seq uint64, frame []byte, base *version) (v *version, err error) {
	v = &version{seq: seq}
	switch c.codec.Kind {
	case vec.BF16:
		v.decoded, err = vec.DecodeBF16(frame, c.size)
	case vec.TopK:
		var chosen []uint32
		if chosen, frame, err = vec.ReadIndices(frame, c.size); err == nil {
			v.decoded, err = vec.DecodeAt(frame, base.decoded, chosen)
		}
	case vec.Slim:
		err = c.decodeSlim(from, frame, base, v)
	case vec.Fragment:
		i, used := binary.Uvarint(frame)
		if used <= 0 || i >= uint64(c.codec.Parts) {
			return nil, errMalformed
		}
		v.decoded, err = vec.DecodePart(frame[used:], base.decoded, c.fragmentRange(int(i), len(base.decoded)))
	default:
		v.decoded, err = vec.DecodeInt8(frame, base.decoded, c.codec.Block)
	}
	return v, err
}

// count returns the number of parameters in a fraction of the model. It rounds up, because gamma assumes at least
// that fraction.
func (c *Coder) count(fraction float64) int {
	return min(c.size, max(1, int(math.Ceil(float64(fraction*float64(c.size))-1e-9))))
}

func (c *Coder) fragmentRange(i, size int) vec.Range {
	return vec.Range{Lo: i * size / c.codec.Parts, Hi: (i + 1) * size / c.codec.Parts}
}

// encodeSlim encodes a core set of the values that changed most and a random set (Slim-DP, 1709.09393). The core
// indices are sent once for several frames. Both ends derive the random ones.
func (c *Coder) encodeSlim(e protocol.Estimate, base *version) []byte {
	core, frame := base.core, []byte{coreInBase}
	if core == nil || base.coreAge >= maxCoreAge {
		core = vec.Largest(e.Params, base.decoded, c.count(c.codec.Keep*(1-c.codec.Random)))
		frame = vec.AppendIndices([]byte{coreInFrame}, core)
	}
	return vec.AppendAt(frame, e.Params, base.decoded, c.slimIndices(c.self, e.Seq, core))
}

func (c *Coder) decodeSlim(from protocol.Peer, frame []byte, base, v *version) (err error) {
	if len(frame) == 0 {
		return errMalformed
	}
	rest := frame[1:]
	v.core, v.coreAge = base.core, base.coreAge+1
	switch {
	case frame[0] == coreInFrame:
		if v.core, rest, err = vec.ReadIndices(rest, c.size); err != nil {
			return err
		}
		v.coreAge = 1
	case frame[0] != coreInBase || base.core == nil:
		return errMalformed
	}
	v.decoded, err = vec.DecodeAt(rest, base.decoded, c.slimIndices(from, v.seq, v.core))
	return err
}

// slimIndices returns the union of core and a stratified sample that is seeded by the sender and the sequence number.
func (c *Coder) slimIndices(from protocol.Peer, seq uint64, core []uint32) []uint32 {
	count := c.count(c.codec.Keep * c.codec.Random)
	stream := seed.Stream(seq, "slim", string(from))
	set := slices.Clone(core)
	for k := range count {
		lo, hi := k*c.size/count, (k+1)*c.size/count
		set = append(set, uint32(lo+stream.IntN(hi-lo)))
	}
	slices.Sort(set)
	return slices.Compact(set)
}
