package summing

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/starling-ml/starling/internal/seed"
)

// A message travels as two lengths in u32, an envelope in JSON, and its payload.
const (
	headerSize  = 8
	maxEnvelope = 1 << 18
)

// ErrMalformed means that a peer has sent something other than a message within the limits.
var ErrMalformed = errors.New("malformed message about a sum")

// Write writes a message.
func Write(w io.Writer, m Message) error {
	var e envelope
	switch m := m.(type) {
	case Status:
		e.Status = &m
	case Chunk:
		e.Chunk = &m
	case Filler:
		e.Filler = &m
	case Ask:
		e.Ask = &m
	case Answer:
		e.Answer = &m
	case Copy:
		e.Copy = &m
	case Output:
		e.Output = &m
	}
	head, err := e.appendTo(make([]byte, headerSize, usualChunkHead))
	if err != nil {
		return err
	}
	payload := Payload(m)
	binary.LittleEndian.PutUint32(head, uint32(len(head)-headerSize))
	binary.LittleEndian.PutUint32(head[4:], uint32(len(payload)))
	if _, err = w.Write(head); err == nil && len(payload) > 0 {
		_, err = w.Write(payload)
	}
	return err
}

// Read reads a message, and checks its limits. It takes the memory of a chunk from alloc, and returns that chunk even
// with an error.
func Read(r io.Reader, alloc func(bytes int) []byte) (Message, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	textSize, payloadSize := binary.LittleEndian.Uint32(header[:]), binary.LittleEndian.Uint32(header[4:])
	if textSize > maxEnvelope || payloadSize > maxPayload {
		return nil, fmt.Errorf("%w: it has %d and %d bytes", ErrMalformed, textSize, payloadSize)
	}
	text := make([]byte, textSize)
	if _, err := io.ReadFull(r, text); err != nil {
		return nil, err
	}
	e, err := parseEnvelope(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	m := e.open(int(payloadSize), alloc)
	if m == nil || PayloadSize(m) != int(payloadSize) || !m.valid() {
		return m, ErrMalformed
	}
	_, err = io.ReadFull(r, Payload(m))
	return m, err
}

// open returns the message with room for its payload, or nil.
func (e envelope) open(payloadSize int, alloc func(int) []byte) Message {
	switch {
	case e.Status != nil:
		return *e.Status
	case e.Chunk != nil:
		e.Chunk.Values.Data = alloc(payloadSize)
		return *e.Chunk
	case e.Filler != nil:
		e.Filler.Data = make([]byte, payloadSize)
		return *e.Filler
	case e.Ask != nil:
		return *e.Ask
	case e.Answer != nil:
		return *e.Answer
	case e.Copy != nil:
		e.Copy.Data = make([]byte, payloadSize)
		return *e.Copy
	case e.Output != nil:
		e.Output.Data = make([]byte, payloadSize)
		return *e.Output
	}
	return nil
}

// extendChecksum returns the checksum after some further bytes. That of none is 0.
func extendChecksum(checksum uint32, data []byte) uint32 {
	return crc32.Update(checksum, crc32.IEEETable, data)
}

// hash combines numbers. The result is never 0.
func hash(numbers ...uint64) (h uint64) {
	for _, n := range numbers {
		h = seed.Derive(h ^ n)
	}
	return h | 1
}
