package checkpoint

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/starling-ml/starling/train/tensor"
)

// Tensor is a named tensor in row-major order. It holds either float32 Values or Raw elements of any Type.
type Tensor struct {
	Name   string
	Shape  []int
	Values []float32
	Type   tensor.Number // of Raw
	Raw    []byte        // nil if Values is used
}

// bytes returns the size of the data, or an error if it does not match the shape.
func (t Tensor) bytes() (int64, error) {
	n, err := elements(t.Shape)
	held := 4 * int64(len(t.Values))
	width := int64(4)
	if t.Raw != nil {
		held, width = int64(len(t.Raw)), int64(t.Type.Size())
	}
	if err != nil || n*width != held {
		return 0, fmt.Errorf("tensor %q: shape %v does not hold %d bytes", t.Name, t.Shape, held)
	}
	return held, nil
}

// The header can be large, because its metadata lists the columns of a table.
const (
	maxHeaderBytes = 100 << 20
	metadataKey    = "__metadata__"
)

// TaskNote is the metadata key whose JSON value describes the inputs and outputs of a built-in model.
const TaskNote = "task"

type tensorHeader struct {
	DType   tensor.Number `json:"dtype"`
	Shape   []int         `json:"shape"`
	Offsets [2]int64      `json:"data_offsets"`
}

// WriteTensors writes a safetensors file: eight bytes of header length, the header as JSON, and the
// values, little-endian, in the order given.
func WriteTensors(out io.Writer, tensors []Tensor, metadata map[string]string) error {
	header, err := encodeHeader(tensors, metadata)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(out, 1<<20)
	size := binary.LittleEndian.AppendUint64(nil, uint64(len(header)))
	if _, err := buffered.Write(append(size, header...)); err != nil {
		return err
	}
	for _, t := range tensors {
		if err := t.write(buffered); err != nil {
			return err
		}
	}
	return buffered.Flush()
}

// write writes the elements in little-endian order.
func (t Tensor) write(out io.Writer) error {
	if t.Raw != nil {
		_, err := out.Write(t.Raw)
		return err
	}
	var memory [32 << 10]byte
	for chunk := range slices.Chunk(t.Values, len(memory)/4) {
		tensor.F32.Write(memory[:4*len(chunk)], chunk)
		if _, err := out.Write(memory[:4*len(chunk)]); err != nil {
			return err
		}
	}
	return nil
}

func encodeHeader(tensors []Tensor, metadata map[string]string) ([]byte, error) {
	entries := make(map[string]any, len(tensors)+1)
	if len(metadata) > 0 {
		entries[metadataKey] = metadata
	}
	offset := int64(0)
	for _, t := range tensors {
		size, err := t.bytes()
		if err != nil {
			return nil, err
		}
		if _, twice := entries[t.Name]; twice || t.Name == metadataKey {
			return nil, fmt.Errorf("tensor %q: the name is taken", t.Name)
		}
		end := offset + size
		dims := append([]int{}, t.Shape...) // a scalar has [], not null
		entries[t.Name] = tensorHeader{cmp.Or(t.Type, tensor.F32), dims, [2]int64{offset, end}}
		offset = end
	}
	header, err := json.Marshal(entries)
	if err != nil {
		return nil, err
	}
	if len(header) > maxHeaderBytes-8 {
		return nil, fmt.Errorf("header of %d bytes: at most %d are read", len(header), maxHeaderBytes)
	}
	// Pad to a multiple of eight, to align the data for readers that use mmap.
	return append(header, strings.Repeat(" ", (8-len(header)%8)%8)...), nil
}

// ReadTensors reads a safetensors file of size bytes. It returns the tensors in
// the order of their values in the file. It never allocates more than the file's own size.
func ReadTensors(in io.Reader, size int64) ([]Tensor, map[string]string, error) {
	buffered := bufio.NewReaderSize(in, 1<<20)
	var length [8]byte
	if _, err := io.ReadFull(buffered, length[:]); err != nil {
		return nil, nil, fmt.Errorf("safetensors: %w", truncatedError(err))
	}
	n := binary.LittleEndian.Uint64(length[:])
	if n > maxHeaderBytes || int64(n) > size-8 {
		return nil, nil, fmt.Errorf("safetensors: header of %d bytes in a file of %d: it is cut short, or was written by "+
			"torch.save and not by safetensors.torch.save_model", n, size)
	}
	header := make([]byte, n)
	if _, err := io.ReadFull(buffered, header); err != nil {
		return nil, nil, fmt.Errorf("safetensors: %w", truncatedError(err))
	}
	tensors, metadata, err := decodeHeader(header, size-8-int64(n))
	if err != nil {
		return nil, nil, fmt.Errorf("safetensors: %w", err)
	}
	for _, t := range tensors {
		_, err := io.ReadFull(buffered, t.Raw)
		if len(t.Raw) == 0 {
			err = readValues(buffered, t.Values)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("safetensors: tensor %q: %w", t.Name, truncatedError(err))
		}
	}
	return tensors, metadata, nil
}

func truncatedError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the file is cut short")
	}
	return err
}

// decodeHeader validates the header against the size of the body and allocates the tensors.
func decodeHeader(header []byte, body int64) ([]Tensor, map[string]string, error) {
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(header, &entries); err != nil {
		return nil, nil, err
	}
	var metadata map[string]string
	if raw, ok := entries[metadataKey]; ok {
		if err := json.Unmarshal(raw, &metadata); err != nil {
			return nil, nil, fmt.Errorf("metadata: %w", err)
		}
		delete(entries, metadataKey)
	}
	if metadata == nil { // the file has none, or null
		metadata = map[string]string{}
	}
	tensors, heads := make([]Tensor, 0, len(entries)), make(map[string]tensorHeader, len(entries))
	for name, raw := range entries {
		var head tensorHeader
		if err := json.Unmarshal(raw, &head); err != nil {
			return nil, nil, fmt.Errorf("tensor %q: %w", name, err)
		}
		heads[name] = head
		tensors = append(tensors, Tensor{Name: name, Shape: head.Shape})
	}
	slices.SortFunc(tensors, func(a, b Tensor) int {
		x, y := heads[a.Name].Offsets, heads[b.Name].Offsets
		return cmp.Or(cmp.Compare(x[0], y[0]), cmp.Compare(x[1], y[1]))
	})
	if err := checkOffsets(tensors, heads, body); err != nil {
		return nil, nil, err
	}
	for i, t := range tensors {
		head := heads[t.Name]
		size := head.Offsets[1] - head.Offsets[0]
		if head.DType == tensor.F32 {
			tensors[i].Values = make([]float32, size/4)
		} else {
			tensors[i].Type, tensors[i].Raw = head.DType, make([]byte, size)
		}
	}
	return tensors, metadata, nil
}

// checkOffsets verifies that the tensors are contiguous and fill the body.
func checkOffsets(tensors []Tensor, heads map[string]tensorHeader, body int64) error {
	at := int64(0)
	for _, t := range tensors {
		head := heads[t.Name]
		width := int64(head.DType.Size())
		if width == 0 {
			return fmt.Errorf("tensor %q is %.20q, which is not supported", t.Name, head.DType)
		}
		n, err := elements(head.Shape)
		if err != nil {
			return fmt.Errorf("tensor %q: %w", t.Name, err)
		}
		if head.Offsets[0] != at || n > (body-at)/width || head.Offsets[1] != at+width*n {
			return fmt.Errorf("tensor %q: shape %v at %v does not fit: it starts at %d of %d bytes",
				t.Name, head.Shape, head.Offsets, at, body)
		}
		at += width * n
	}
	if at != body {
		return fmt.Errorf("%d bytes follow the last tensor", body-at)
	}
	return nil
}

// elements returns the number of elements of a shape, checking for overflow.
func elements(shape []int) (int64, error) {
	n := int64(1)
	for _, d := range shape {
		if d < 0 || d > 0 && n > math.MaxInt32*1024/int64(d) {
			return 0, fmt.Errorf("shape %v is out of range", shape)
		}
		n *= int64(d)
	}
	return n, nil
}

func readValues(in io.Reader, values []float32) error {
	var memory [32 << 10]byte
	for chunk := range slices.Chunk(values, len(memory)/4) {
		if _, err := io.ReadFull(in, memory[:4*len(chunk)]); err != nil {
			return err
		}
		tensor.F32.Read(chunk, memory[:4*len(chunk)])
	}
	return nil
}
