package wire

import (
	"encoding/binary"
	"slices"

	"github.com/klauspost/compress/huff0"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
)

// A compact answer is a series of blocks. Each has its length and its coded length as u16, and then its bytes: as they
// are if the lengths are equal, and otherwise as a Huffman table and four streams of Zstandard literals (RFC 8878).
const (
	huffmanBlock  = 1<<16 - 1
	huffmanHeader = 4
	// maxExpansion follows from the shortest code, which has one bit.
	maxExpansion = 8
)

func isCompressed(m consensus.Fragment) bool { return m.Compact && m.Kind == protocol.FragmentAnswer }

// huffman codes compact answers. The zero value is ready to use.
type huffman struct {
	scratch *huff0.Scratch
	coded   []byte // the last answer, compressed
}

// compress returns p as it is sent, valid until the next call. An answer that does not get shorter is not compact.
func (h *huffman) compress(p Packet) Packet {
	frame, _ := p.(Frame)
	m, _ := frame.Message.(consensus.Fragment)
	if !isCompressed(m) {
		return p
	}
	if h.scratch == nil {
		h.scratch = &huff0.Scratch{Reuse: huff0.ReusePolicyNone}
	}
	h.coded = h.coded[:0]
	for block := range slices.Chunk(m.Data, huffmanBlock) {
		coded, _, err := huff0.Compress4X(block, h.scratch)
		if err != nil || len(coded) >= len(block) { // the errors only say that it does not get shorter
			coded = block
		}
		h.coded = binary.LittleEndian.AppendUint16(h.coded, uint16(len(block)))
		h.coded = append(binary.LittleEndian.AppendUint16(h.coded, uint16(len(coded))), coded...)
	}
	if m.Compact = len(h.coded) < len(m.Data); m.Compact {
		m.Data = h.coded
	}
	frame.Message = m
	return frame
}

// expand appends the data of a compact answer to an empty dst, up to limit bytes.
func (h *huffman) expand(dst, data []byte, limit int) ([]byte, *Error) {
	for len(data) > 0 {
		if len(data) < huffmanHeader {
			return nil, refused(Size, "a compact answer ends within the header of a block")
		}
		size, coded := int(binary.LittleEndian.Uint16(data)), int(binary.LittleEndian.Uint16(data[2:]))
		if data = data[huffmanHeader:]; coded == 0 || coded > min(size, len(data)) || len(dst)+size > limit {
			return nil, refused(Size, "a block of %d bytes in %d does not fit a compact answer of at most %d",
				size, coded, limit)
		}
		at := len(dst)
		dst = slices.Grow(dst, size)[:at+size]
		if err := h.expandBlock(dst[at:len(dst):len(dst)], data[:coded]); err != nil {
			return nil, refused(Schema, "a block of a compact answer does not decode: %v", err)
		}
		data = data[coded:]
	}
	return dst, nil
}

func (h *huffman) expandBlock(dst, coded []byte) error {
	if len(coded) == len(dst) {
		copy(dst, coded)
		return nil
	}
	scratch, streams, err := huff0.ReadTable(coded, h.scratch)
	if err == nil {
		h.scratch = scratch
		_, err = scratch.Decoder().Decompress4X(dst[:0], streams)
	}
	return err
}

// SentSize is BulkSize after the compression of a compact answer, which takes as long as sending it.
func SentSize(m consensus.Message) int {
	return BulkSize(new(huffman).compress(Frame{Message: m}).(Frame).Message)
}
