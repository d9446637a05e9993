package summing

// Nearly all messages are chunks, so their JSON is written and recognised without package json.

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

// envelope has one field set.
type envelope struct {
	Status *Status `json:",omitempty"`
	Chunk  *Chunk  `json:",omitempty"`
	Filler *Filler `json:",omitempty"`
	Ask    *Ask    `json:",omitempty"`
	Answer *Answer `json:",omitempty"`
	Copy   *Copy   `json:",omitempty"`
	Output *Output `json:",omitempty"`
}

// usualChunkHead is enough bytes for all that precedes the values of a chunk.
const usualChunkHead = 128

func (e envelope) appendTo(b []byte) ([]byte, error) {
	if e.Chunk != nil {
		return e.Chunk.appendTo(b), nil
	}
	text, err := json.Marshal(e)
	return append(b, text...), err
}

// appendTo appends what package json writes for the envelope of a chunk.
func (c *Chunk) appendTo(b []byte) []byte {
	b = strconv.AppendUint(append(b, `{"Chunk":{"Step":`...), c.Step, 10)
	b = strconv.AppendUint(append(b, `,"Vector":`...), c.Vector, 10)
	b = strconv.AppendInt(append(b, `,"Index":`...), int64(c.Index), 10)
	b = strconv.AppendInt(append(b, `,"Values":{"Bits":`...), int64(c.Values.Bits), 10)
	b = append(b, '}')
	if c.More {
		b = append(b, `,"More":true`...)
	}
	if c.Used {
		b = append(b, `,"Used":true`...)
	}
	return append(b, "}}"...)
}

func parseEnvelope(text []byte) (e envelope, err error) {
	if e.Chunk = recogniseChunk(text); e.Chunk == nil {
		err = json.Unmarshal(text, &e)
	}
	return e, err
}

// recogniseChunk returns the chunk for which appendTo writes exactly this text, or nil.
func recogniseChunk(text []byte) *Chunk {
	if len(text) > usualChunkHead {
		return nil
	}
	var numbers [4]uint64
	count, inNumber := 0, false
	for _, b := range text {
		isDigit := b >= '0' && b <= '9'
		if isDigit && count < len(numbers) {
			numbers[count] = 10*numbers[count] + uint64(b-'0')
		} else if inNumber && !isDigit {
			count++
		}
		inNumber = isDigit
	}
	c := &Chunk{
		Key:    Key{Step: numbers[0], Vector: numbers[1], Index: int(numbers[2])},
		Values: gradient.Vector{Bits: gradient.Bits(numbers[3])},
		More:   bytes.Contains(text, []byte("More")),
		Used:   bytes.Contains(text, []byte("Used")),
	}
	if !bytes.Equal(c.appendTo(make([]byte, 0, usualChunkHead)), text) {
		return nil
	}
	return c
}
