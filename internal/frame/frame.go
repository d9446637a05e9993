// Package frame has the framing of a script's connections to its agent: the lengths of a body in u32 and of a blob in
// u64, the body in JSON, and the blob. The caller transfers the blob.
package frame

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

const headerSize = 4 + 8

// InvalidError describes a body that is too long or does not parse.
type InvalidError string

// Error returns the description.
func (e InvalidError) Error() string { return string(e) }

// Head returns all that precedes a blob of the given size.
func Head(body any, blob uint64) ([]byte, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	head := make([]byte, headerSize, headerSize+len(text))
	binary.LittleEndian.PutUint32(head, uint32(len(text)))
	binary.LittleEndian.PutUint64(head[4:], blob)
	return append(head, text...), nil
}

// ReadHead decodes a body of at most limit bytes, and returns the size of the blob. It returns io.EOF only if the input
// ends between two messages.
func ReadHead(in io.Reader, body any, limit uint32) (blob uint64, err error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return 0, err
	}
	size := binary.LittleEndian.Uint32(header[:])
	if size > limit {
		return 0, InvalidError(fmt.Sprintf("a message of %d bytes: at most %d", size, limit))
	}
	text := make([]byte, size)
	if _, err = io.ReadFull(in, text); errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, err
	}
	if err := json.Unmarshal(text, body); err != nil {
		return 0, InvalidError(fmt.Sprintf("a message that does not parse: %v", err))
	}
	return binary.LittleEndian.Uint64(header[4:]), nil
}
