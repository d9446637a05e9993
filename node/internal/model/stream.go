package model

import (
	"crypto/sha256"
	"io"
	"slices"

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

// Tensors writes the bytes of tensor i to w.
type Tensors func(i int, w io.Writer) error

// chunkValues is the number of elements that are converted at a time.
const chunkValues = 16 << 10

// chunker passes on what is written to it in chunks of the buffer's capacity.
type chunker struct {
	buffer []byte
	use    func(chunk []byte)
}

func (c *chunker) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), cap(c.buffer)-len(c.buffer))
		if c.buffer, rest = append(c.buffer, rest[:n]...), rest[n:]; len(c.buffer) == cap(c.buffer) {
			c.use(c.buffer)
			c.buffer = c.buffer[:0]
		}
	}
	return len(p), nil
}

// chunks calls use with the bytes of tensor i, at most size at a time.
func (read Tensors) chunks(i, size int, use func(chunk []byte)) error {
	c := chunker{make([]byte, 0, size), use}
	err := read(i, &c)
	if err == nil && len(c.buffer) > 0 {
		use(c.buffer)
	}
	return err
}

// HashFrozen returns the hashes of the frozen tensors, by name. It rounds floats to BF16 first, because peers may
// compute in different precisions, and hashes each byte of another type as one float.
func HashFrozen(specs []tensor.Spec, read Tensors) (map[string]string, error) {
	hashes, scratch, raw := map[string]string{}, make([]float32, chunkValues), make([]byte, 4*chunkValues)
	for i, t := range specs {
		if t.Policy != tensor.Frozen {
			continue
		}
		hash := sha256.New()
		err := read.chunks(i, chunkValues, func(chunk []byte) {
			values := scratch[:len(chunk)]
			if t.Type.Float() {
				values = values[:len(chunk)/t.Type.Size()]
				t.Type.Read(values, chunk)
				tensor.BF16.Write(raw[:2*len(values)], values)
				tensor.BF16.Read(values, raw[:2*len(values)])
			} else {
				for i, b := range chunk {
					values[i] = float32(b)
				}
			}
			tensor.F32.Write(raw[:4*len(values)], values)
			hash.Write(raw[:4*len(values)])
		})
		if err != nil {
			return nil, err
		}
		hashes[t.Name] = wire.Hash(hash.Sum(nil)).String()
	}
	return hashes, nil
}

// eachRange calls use with consecutive ranges of the parameter vector.
func (m *Model) eachRange(read Tensors, use func(values []float32)) error {
	for i, t := range m.Specs {
		if !t.Shared() {
			continue
		}
		err := read.chunks(i, chunkValues*t.Type.Size(), func(chunk []byte) {
			t.Shape = []int{len(chunk) / t.Type.Size()}
			use(tensor.NewLayout([]tensor.Spec{t}).Read(chunk, nil))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Vector returns the parameter vector of tensors.
func (m *Model) Vector(read Tensors) ([]float32, error) {
	x := make([]float32, 0, m.Params)
	err := m.eachRange(read, func(values []float32) { x = append(x, values...) })
	return x, err
}

// HashVector returns the wire.ParamsHash of Vector, without building the vector.
func (m *Model) HashVector(read Tensors) (wire.Hash, error) {
	hash, raw := sha256.New(), make([]byte, 4*chunkValues)
	err := m.eachRange(read, func(values []float32) {
		tensor.F32.Write(raw[:4*len(values)], values)
		hash.Write(raw[:4*len(values)])
	})
	return wire.Hash(hash.Sum(nil)), err
}

// WriteValues writes the part of the parameter vector that belongs to t, in the type of t.
func WriteValues(w io.Writer, t tensor.Spec, values []float32) error {
	raw := make([]byte, min(len(values), chunkValues)*t.Type.Size())
	for chunk := range slices.Chunk(values, chunkValues) {
		t.Shape = []int{len(chunk)}
		clear(raw) // Write only raises a counter
		tensor.NewLayout([]tensor.Spec{t}).Write(raw, chunk)
		if _, err := w.Write(raw[:len(chunk)*t.Type.Size()]); err != nil {
			return err
		}
	}
	return nil
}
