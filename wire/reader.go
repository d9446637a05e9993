package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/starling-ml/starling/consensus"
)

// Reader reads packets from a stream. It buffers at most one chunk in addition to the packet that it returns, and never
// allocates more than the largest valid packet of the run's model, whatever length a peer claims.
type Reader struct {
	huffman        huffman
	in             io.Reader
	format         Format
	free           Buffers
	buffer         []byte
	values         []float32 // of the last range
	sum            uint32    // of the packet so far
	handshakeLimit int       // largest body during the handshake; 0 afterwards
	admit          func(bytes int)
}

// NewReader returns a reader of packets of one format.
func NewReader(in io.Reader, f Format) *Reader {
	return &Reader{in: in, format: f, buffer: make([]byte, 0, 512)}
}

// BeforeEstimate sets a function that Next calls with the length of an estimate's payload, before it allocates that
// payload. The function may block.
func (r *Reader) BeforeEstimate(admit func(bytes int)) { r.admit = admit }

// Next returns the next packet and its length in bytes. The error is an *Error for a refused packet, and io.EOF if the
// stream ended between two packets. Any other error comes from the stream.
func (r *Reader) Next() (Packet, int, error) {
	k, version, length, err := r.header()
	if err != nil {
		return nil, 0, err
	}
	return r.packet(k, version, length)
}

// packet reads what follows a valid header.
func (r *Reader) packet(k kind, version uint8, length int) (Packet, int, error) {
	size := headerSize + length + checksumSize
	if k == kindEstimate {
		p, err := r.estimate(version, length)
		return p, size, err
	}
	if k == kindFragment {
		p, err := r.fragment(version, length)
		return p, size, err
	}
	if k == kindRange {
		p, err := r.stateRange(length)
		return p, size, err
	}
	body, err := r.grow(length)
	if err != nil {
		return nil, size, err
	}
	if err := r.checksum(); err != nil {
		return nil, size, err
	}
	p, refusal := r.format.body(k, version, body)
	if refusal != nil {
		return nil, size, refusal
	}
	return p, size, nil
}

// header reads and validates a header. It fails only for a corrupt stream or another protocol.
func (r *Reader) header() (k kind, version uint8, length int, err error) {
	r.sum = 0
	r.buffer = r.buffer[:headerSize]
	if _, err := io.ReadFull(r.in, r.buffer); err != nil {
		return 0, 0, 0, err
	}
	h := r.buffer
	r.sum = crc32.Update(r.sum, castagnoli, h)
	k, version = kind(h[5]), h[4]
	claimed := binary.LittleEndian.Uint64(h[8:])
	switch {
	case string(h[:4]) != "STRL":
		return 0, 0, 0, fatal(Schema, "packet starts with %q, not \"STRL\"", h[:4])
	case r.format.limit(k) == 0 && k != kindWelcome:
		return 0, 0, 0, fatal(Schema, "packet of unknown kind %d", k)
	case !k.allows(version):
		return 0, 0, 0, fatal(Schema, "packet of protocol version %d, this is %d", version, Version)
	case h[6] != 0 || h[7] != 0:
		return 0, 0, 0, fatal(Schema, "reserved bytes of the header are %d and %d, not 0", h[6], h[7])
	case r.format.excludes(k):
		return 0, 0, 0, fatal(Schema, "a whole model in a run that exchanges fragments")
	case claimed > r.format.limit(k):
		return 0, 0, 0, fatal(Size, "packet of %d bytes, kind %d has at most %d", claimed, k, r.format.limit(k))
	case k == kindFragment && claimed > r.format.maxFragment(version):
		return 0, 0, 0, fatal(Size, "fragment of %d bytes, version %d has at most %d",
			claimed, version, r.format.maxFragment(version))
	case k == kindEstimate && claimed < estimateMeta:
		return 0, 0, 0, fatal(Size, "estimate of %d bytes, its fields alone have %d", claimed, estimateMeta)
	case k == kindRange && claimed < 4:
		return 0, 0, 0, fatal(Size, "range of %d bytes, its number alone has 4", claimed)
	}
	if refusal := r.restricted(k, claimed); refusal != nil {
		return 0, 0, 0, refusal
	}
	return k, version, int(claimed), nil
}

// grow reads n bytes into the buffer, which grows only as they arrive.
func (r *Reader) grow(n int) ([]byte, error) {
	var err error
	r.buffer, err = r.extend(r.buffer[:0], n)
	return r.buffer, err
}

// extend reads until part has n bytes. It grows part only as bytes arrive.
func (r *Reader) extend(part []byte, n int) ([]byte, error) {
	for len(part) < n {
		at := len(part)
		end := min(n, at+chunkSize)
		part = slices.Grow(part, end-at)[:end]
		if err := r.fill(part[at:]); err != nil {
			return part, err
		}
	}
	return part, nil
}

// fill reads part of a packet. The end of the stream is an error here.
func (r *Reader) fill(part []byte) error {
	_, err := io.ReadFull(r.in, part)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("read packet: %w", err)
	}
	r.sum = crc32.Update(r.sum, castagnoli, part)
	return nil
}

func (r *Reader) checksum() error {
	want := r.sum
	var trailer [checksumSize]byte
	if err := r.fill(trailer[:]); err != nil {
		return err
	}
	if got := binary.LittleEndian.Uint32(trailer[:]); got != want {
		return fatal(Checksum, "checksum is %08x, the packet's content gives %08x", got, want)
	}
	return nil
}

// estimate reads the body of an estimate in chunks. It reads to the end even if a field is invalid, so that the next
// packet can be found.
func (r *Reader) estimate(version uint8, length int) (Packet, error) {
	meta, err := r.grow(min(length, estimateMeta+clockBytes(version)))
	if err != nil {
		return nil, err
	}
	d := decoder{bytes: meta}
	frame := d.frame(r.format, kindEstimate)
	estimate := frame.Message.(consensus.Estimate)
	estimate.Position = d.position(version)
	if version == clockVersion {
		estimate.Batch = d.contribution()
	}
	rest := length - len(meta)
	if d.shape.size() != uint64(rest) {
		d.fail(Size, "payload of %d and extra of %d bytes, %d follow", d.shape.params, d.shape.extra, rest)
	}
	refusal := d.err
	if refusal != nil {
		err = r.skip(rest)
	} else {
		if r.admit != nil {
			r.admit(rest)
		}
		refusal, err = r.payload(&estimate, d.shape)
	}
	if err != nil {
		return nil, err
	}
	if err := r.checksum(); err != nil {
		return nil, err
	}
	if refusal != nil {
		refusal.Seq = estimate.Seq
		return nil, refusal
	}
	frame.Message = estimate
	return frame, nil
}

// payload reads the payload of e, and refuses values that are not finite.
func (r *Reader) payload(e *consensus.Estimate, s shape) (refusal *Error, err error) {
	finite, extraFinite := true, true
	if s.codec == codecFrame {
		r.free.takeVector() // a run that has begun to compress has no use for free vectors
		e.Frame, err = r.compressed(int(s.params))
	} else {
		e.Params = r.free.getVector(int(s.params / 4))
		finite, err = r.floats(e.Params)
	}
	if err == nil && s.extra > 0 {
		e.Extra = make([]float32, s.extra/4)
		extraFinite, err = r.floats(e.Extra)
	}
	if !finite {
		refusal = refused(NaN, "the payload has values that are not finite")
	} else if !extraFinite {
		refusal = refused(NaN, "the extra vector has values that are not finite")
	}
	return refusal, err
}

// compressed reads a payload of n bytes. It allocates them at once, but only after a 256th of them has arrived.
func (r *Reader) compressed(n int) ([]byte, error) {
	if data := r.free.take(n); data != nil {
		return r.extend(data, n)
	}
	first, err := r.extend(nil, min(n, max(chunkSize, n/256)))
	if err != nil || len(first) == n {
		return first, err
	}
	return r.extend(append(make([]byte, 0, n), first...), n)
}

// floats reads values, and reports whether all are finite.
func (r *Reader) floats(values []float32) (ok bool, err error) {
	ok = true
	for len(values) > 0 {
		chunk := values[:min(len(values), chunkSize/4)]
		finite, err := readFloats(chunk, r.fill)
		if err != nil {
			return false, err
		}
		ok = ok && finite
		values = values[len(chunk):]
	}
	return ok, nil
}

// skip discards n bytes.
func (r *Reader) skip(n int) error {
	if cap(r.buffer) < min(n, chunkSize) {
		r.buffer = make([]byte, chunkSize)
	}
	for n > 0 {
		chunk := r.buffer[:min(n, chunkSize)]
		if err := r.fill(chunk); err != nil {
			return err
		}
		n -= len(chunk)
	}
	return nil
}
