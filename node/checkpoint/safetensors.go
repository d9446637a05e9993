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
// values, little-endian. Tensors with larger elements come first, which aligns each to its element size; the others
// keep their order.
func WriteTensors(out io.Writer, tensors []Tensor, metadata map[string]string) error {
	for _, t := range tensors {
		if _, err := t.bytes(); err != nil {
			return err
		}
	}
	return StreamTensors(out, specsOf(tensors), metadata, func(i int, w io.Writer) error { return tensors[i].write(w) })
}

// StreamTensors is WriteTensors for tensors that are not in memory. It calls write once with the index of each, in
// the order of the file, which may differ from that of specs.
func StreamTensors(
	out io.Writer, specs []tensor.Spec, metadata map[string]string, write func(i int, w io.Writer) error,
) error {
	order := alignedOrder(specs)
	header, err := encodeHeader(specs, order, metadata)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(out, 64<<10)
	size := binary.LittleEndian.AppendUint64(nil, uint64(len(header)))
	if _, err := buffered.Write(append(size, header...)); err != nil {
		return err
	}
	for _, i := range order {
		s := specs[i]
		var count counter
		if err := write(i, io.MultiWriter(buffered, &count)); err != nil {
			return err
		}
		if int64(count) != byteSize(s) {
			return fmt.Errorf("tensor %q: shape %v does not hold %d bytes", s.Name, s.Shape, count)
		}
	}
	return buffered.Flush()
}

// alignedOrder returns the indexes of specs by decreasing element size. The format allows no gaps between tensors, so
// only their order can align them.
func alignedOrder(specs []tensor.Spec) []int {
	order := make([]int, len(specs))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(specs[b].Type.Size(), specs[a].Type.Size()) })
	return order
}

func specsOf(tensors []Tensor) []tensor.Spec {
	specs := make([]tensor.Spec, len(tensors))
	for i, t := range tensors {
		specs[i] = tensor.Spec{Name: t.Name, Shape: t.Shape, Type: cmp.Or(t.Type, tensor.F32)}
	}
	return specs
}

func byteSize(s tensor.Spec) int64 { return int64(s.Size()) * int64(s.Type.Size()) }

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

func encodeHeader(tensors []tensor.Spec, order []int, metadata map[string]string) ([]byte, error) {
	entries := make(map[string]any, len(tensors)+1)
	if len(metadata) > 0 {
		entries[metadataKey] = metadata
	}
	offset := int64(0)
	for _, i := range order {
		t := tensors[i]
		if _, twice := entries[t.Name]; twice || t.Name == metadataKey {
			return nil, fmt.Errorf("tensor %q: the name is taken", t.Name)
		}
		end := offset + byteSize(t)
		dims := append([]int{}, t.Shape...) // a scalar has [], not null
		entries[t.Name] = tensorHeader{t.Type, dims, [2]int64{offset, end}}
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
	h, err := readHeader(buffered, size)
	if err != nil {
		return nil, nil, err
	}
	tensors := make([]Tensor, len(h.specs))
	for i, s := range h.specs {
		t := Tensor{Name: s.Name, Shape: s.Shape}
		if s.Type == tensor.F32 {
			t.Values = make([]float32, s.Size())
			err = readValues(buffered, t.Values)
		} else {
			t.Type, t.Raw = s.Type, make([]byte, byteSize(s))
			_, err = io.ReadFull(buffered, t.Raw)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("safetensors: tensor %q: %w", t.Name, truncatedError(err))
		}
		tensors[i] = t
	}
	return tensors, h.metadata, nil
}

// fileHeader is what precedes the values in a safetensors file.
type fileHeader struct {
	size     int64
	specs    []tensor.Spec // in the order of their values
	metadata map[string]string
}

func readHeader(in io.Reader, size int64) (h fileHeader, err error) {
	var length [8]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return h, fmt.Errorf("safetensors: %w", truncatedError(err))
	}
	n := binary.LittleEndian.Uint64(length[:])
	if n > maxHeaderBytes || int64(n) > size-8 {
		return h, fmt.Errorf("safetensors: header of %d bytes in a file of %d: it is cut short, or was written by "+
			"torch.save and not by safetensors.torch.save_model", n, size)
	}
	header := make([]byte, n)
	if _, err := io.ReadFull(in, header); err != nil {
		return h, fmt.Errorf("safetensors: %w", truncatedError(err))
	}
	h.size = 8 + int64(n)
	if h.specs, h.metadata, err = decodeHeader(header, size-h.size); err != nil {
		return h, fmt.Errorf("safetensors: %w", err)
	}
	return h, nil
}

func truncatedError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the file is cut short")
	}
	return err
}

// decodeHeader validates the header against the size of the body.
func decodeHeader(header []byte, body int64) ([]tensor.Spec, map[string]string, error) {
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
	tensors, heads := make([]tensor.Spec, 0, len(entries)), make(map[string]tensorHeader, len(entries))
	for name, raw := range entries {
		var head tensorHeader
		if err := json.Unmarshal(raw, &head); err != nil {
			return nil, nil, fmt.Errorf("tensor %q: %w", name, err)
		}
		heads[name] = head
		tensors = append(tensors, tensor.Spec{Name: name, Shape: head.Shape, Type: head.DType})
	}
	slices.SortFunc(tensors, func(a, b tensor.Spec) int {
		x, y := heads[a.Name].Offsets, heads[b.Name].Offsets
		return cmp.Or(cmp.Compare(x[0], y[0]), cmp.Compare(x[1], y[1]))
	})
	if err := checkOffsets(tensors, heads, body); err != nil {
		return nil, nil, err
	}
	return tensors, metadata, nil
}

// checkOffsets verifies that the tensors are contiguous and fill the body.
func checkOffsets(tensors []tensor.Spec, heads map[string]tensorHeader, body int64) error {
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
