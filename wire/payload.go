package wire

import (
	"github.com/starling-ml/starling/consensus"
)

// Encodings of an estimate's parameters. Other numbers are reserved.
const (
	codecDense uint8 = 0 // float32 values in the order of the parameter vector
	codecFrame uint8 = 1 // output of one of the core's codecs, which validates it when decoding
)

// payload follows the fields of an estimate. It holds the parameters, either dense or as a compressed frame, and then
// the recipe's extra vector.
type payload struct {
	frame  []byte
	params []float32 // empty when there is a frame
	extra  []float32
}

// payloadOf returns the payload of an estimate, a fragment or a range; that of all other packets is empty.
func payloadOf(p Packet) payload {
	if frame, ok := p.(Frame); ok {
		if e, ok := frame.Message.(consensus.Estimate); ok {
			return payload{frame: e.Frame, params: e.Params, extra: e.Extra}
		}
		if m, ok := frame.Message.(consensus.Fragment); ok {
			return payload{frame: m.Data}
		}
	}
	if r, ok := p.(Range); ok {
		return payload{params: r.Values}
	}
	return payload{}
}

func (p payload) size() int { return len(p.frame) + 4*len(p.params) + 4*len(p.extra) }

// appendTo appends the encoding of the whole payload.
func (p payload) appendTo(dst []byte) []byte {
	return appendFloats(appendFloats(append(dst, p.frame...), p.params), p.extra)
}

// next removes the next chunk and returns its encoding, which is empty at the end. It avoids a copy if possible.
func (p *payload) next() []byte {
	if len(p.frame) > 0 {
		n := min(len(p.frame), writeSize)
		chunk := p.frame[:n]
		p.frame = p.frame[n:]
		return chunk
	}
	floats := &p.params
	if len(*floats) == 0 {
		floats = &p.extra
	}
	n := min(len(*floats), writeSize/4)
	chunk := encodeFloats(nil, (*floats)[:n])
	*floats = (*floats)[n:]
	return chunk
}

// shape is the codec of a payload and the lengths of its two parts in bytes.
type shape struct {
	codec         uint8
	params, extra uint64
}

func (s shape) size() uint64 { return s.params + s.extra }

// shape returns the codec and the lengths of p.
func (p payload) shape() shape {
	if len(p.frame) > 0 {
		return shape{codec: codecFrame, params: uint64(len(p.frame)), extra: 4 * uint64(len(p.extra))}
	}
	return shape{codec: codecDense, params: 4 * uint64(len(p.params)), extra: 4 * uint64(len(p.extra))}
}

// check returns an error if an estimate of the run's model cannot have this shape.
func (s shape) check(f Format) *Error {
	switch {
	case s.codec > codecFrame:
		return refused(Schema, "codec %d is unknown", s.codec)
	case s.codec == codecDense && s.params != f.dense():
		return refused(Size, "payload of %d bytes, the run's model has %d", s.params, f.dense())
	case s.codec == codecFrame && (s.params == 0 || s.params > f.maxFrame()):
		return refused(Size, "frame of %d bytes, one of this model has 1 to %d", s.params, f.maxFrame())
	case s.extra != 0 && s.extra != f.dense():
		return refused(Size, "extra of %d bytes, the run's model has 0 or %d", s.extra, f.dense())
	}
	return nil
}

// dense returns the length of a parameter vector in bytes.
func (f Format) dense() uint64 { return 4 * uint64(max(f.Params, 0)) }

// maxFrame bounds a compressed frame: no codec needs more than a header, and an index and a value per parameter.
func (f Format) maxFrame() uint64 { return 2*f.dense() + 1024 }

// maxEstimate returns the largest body of an estimate, which has a frame and an extra vector.
func (f Format) maxEstimate() uint64 {
	return estimateMeta + positionSize + contributionSize + f.maxFrame() + f.dense()
}

// EstimateSize returns the length in bytes of a packet with only dense parameters.
func (f Format) EstimateSize() int { return headerSize + estimateMeta + int(f.dense()) + checksumSize }

// SizeOf returns the length in bytes of the packet that carries e. It does not depend on f.
func (f Format) SizeOf(e consensus.Estimate) int {
	frame := Frame{Message: e}
	return headerSize + estimateMeta + clockBytes(frame.version()) + payloadOf(frame).size() + checksumSize
}

// BulkSize returns the length in bytes of the packet that carries an estimate or a fragment, and 0 for other messages.
func BulkSize(m consensus.Message) int {
	switch m := m.(type) {
	case consensus.Estimate:
		return Format{}.SizeOf(m)
	case consensus.Fragment:
		return headerSize + fragmentMeta + clockBytes(Frame{Message: m}.version()) + len(m.Data) + checksumSize
	}
	return 0
}
