package model

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

func TestSignatureCoversFrozenValuesOnly(t *testing.T) {
	t.Parallel()
	specs := []tensor.Spec{
		{Name: "head", Type: tensor.F32},
		{Name: "local", Type: tensor.F32, Policy: tensor.Keep},
		{Name: "body", Type: tensor.F32, Policy: tensor.Frozen},
	}
	sign := func(local, body float32) wire.Hash {
		m := Model{Layout: tensor.NewLayout(specs)}
		var err error
		m.Frozen, err = HashFrozen(specs, func(i int, w io.Writer) error {
			return WriteValues(w, specs[0], []float32{0, local, body}[i:i+1])
		})
		if err != nil {
			t.Fatal(err)
		}
		return m.Signature().Hash()
	}
	for _, c := range []struct {
		local, body float32
		sameHash    bool
	}{
		{7, 1, true},
		{0, 1.001, true}, // equal in BF16
		{0, 1.1, false},
	} {
		if same := sign(c.local, c.body) == sign(0, 1); same != c.sameHash {
			t.Errorf("%+v: same hash %t", c, same)
		}
	}
}

// Released agents compute these values from whole buffers.
func TestStreamsMatchWholeBuffers(t *testing.T) {
	t.Parallel()
	const n = 2*chunkValues + 5
	m := Model{Layout: tensor.NewLayout([]tensor.Spec{
		{Name: "floats", Shape: []int{n}, Type: tensor.F32, Policy: tensor.Frozen},
		{Name: "integers", Shape: []int{n}, Type: tensor.I64, Policy: tensor.Frozen},
		{Name: "plain", Shape: []int{n}, Type: tensor.F32},
		{Name: "half", Shape: []int{n}, Type: tensor.F16},
		{Name: "variance", Shape: []int{n}, Type: tensor.F64, Policy: tensor.Variance},
		{Name: "count", Shape: []int{n}, Type: tensor.I64, Policy: tensor.Maximum},
	})}
	buffer, values := make([]byte, m.Bytes), make([]float32, n)
	for i := range values {
		values[i] = float32(i % 41 * (i % 41))
	}
	for i, s := range m.Specs {
		s.Type.Write(m.Of(i, buffer), values)
	}
	read := func(i int, w io.Writer) error {
		for piece := range slices.Chunk(m.Of(i, buffer), 1001) {
			w.Write(piece)
		}
		return nil
	}
	want := m.Read(buffer, nil)
	if got, err := m.Vector(read); err != nil || !slices.Equal(got, want) {
		t.Errorf("the vector differs, %v", err)
	}
	if got, err := m.HashVector(read); err != nil || got != wire.ParamsHash(want) {
		t.Errorf("the hash of the vector differs, %v", err)
	}
	for i, s := range m.Specs[2:] {
		var out bytes.Buffer
		if err := WriteValues(&out, s, want[i*n:][:n]); err != nil || !bytes.Equal(out.Bytes(), m.Of(i+2, buffer)) {
			t.Errorf("%s is written differently, %v", s.Name, err)
		}
	}
	rounded, integers := make([]byte, 2*n), make([]float32, 8*n)
	tensor.BF16.Write(rounded, values)
	tensor.BF16.Read(values, rounded)
	for i, b := range m.Of(1, buffer) {
		integers[i] = float32(b)
	}
	hashes := map[string]string{"floats": wire.ParamsHash(values).String(), "integers": wire.ParamsHash(integers).String()}
	if got, err := HashFrozen(m.Specs, read); err != nil || !maps.Equal(got, hashes) {
		t.Errorf("the frozen hashes are %v, %v, want %v", got, err, hashes)
	}
}
