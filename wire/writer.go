package wire

import (
	"encoding/binary"
	"hash/crc32"
	"io"
)

// Writer writes packets to a stream. It writes estimates in chunks, so that the caller can renew a deadline for each
// write, and no payload is copied whole.
type Writer struct {
	out     io.Writer
	format  Format
	buffer  []byte
	huffman huffman
}

// NewWriter returns a writer of packets of one format.
func NewWriter(out io.Writer, f Format) *Writer {
	return &Writer{out: out, format: f}
}

// Write writes one packet and returns its length in bytes. An *Error means that nothing was written.
func (w *Writer) Write(p Packet) (int, error) {
	p = w.huffman.compress(p)
	buffer, err := w.format.appendHead(w.buffer[:0], p)
	w.buffer = buffer
	if err != nil {
		return 0, err
	}
	// The head is written with the first chunk and the checksum with the last. Other chunks are not copied.
	rest, sum, written := payloadOf(p), uint32(0), 0
	for {
		chunk := rest.next()
		last := rest.size() == 0
		if len(w.buffer) > 0 || last {
			w.buffer = append(w.buffer, chunk...)
			chunk = w.buffer
		}
		if last {
			w.buffer = binary.LittleEndian.AppendUint32(w.buffer, crc32.Update(sum, castagnoli, chunk))
			chunk = w.buffer
		}
		n, err := w.out.Write(chunk)
		if written += n; err != nil || last {
			return written, err
		}
		sum = crc32.Update(sum, castagnoli, chunk) // after the write, which has loaded the chunk into the cache
		w.buffer = w.buffer[:0]
	}
}

// writeSize leaves room for the head and for the headers of yamux, TLS and TCP, so that a write fits a pooled buffer
// of 64 KiB and one offloaded TCP segment.
const writeSize = chunkSize - 512
