// Package model describes a peer's model: its tensors, its initial parameters, and the signature by which peers and
// checkpoints recognise it.
package model

import (
	"bytes"

	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

// Model describes the tensors that a peer trains.
type Model struct {
	tensor.Layout
	Initial []float32
	Common  bool              // every peer has the same initial parameters
	Frozen  map[string]string // hashes of the frozen tensors, by name
	Resumed bool              // the layout was read from a checkpoint
	Source  string            // for display
}

// InitialHash returns the hash that peers compare in the handshake, or zero if each initialises its own model.
func (m *Model) InitialHash() wire.Hash {
	if !m.Common {
		return wire.Hash{}
	}
	return wire.ParamsHash(m.Initial)
}

// New returns a float32 model that starts from the same parameters on every peer.
func New(tensors []train.Tensor, initial []float32, source string) *Model {
	return &Model{Layout: tensor.NewLayout(Specs(tensors)), Initial: initial, Common: true, Source: source}
}

// Specs describes tensors as float32 tensors that peers average.
func Specs(tensors []train.Tensor) []tensor.Spec {
	var specs []tensor.Spec
	for _, t := range tensors {
		specs = append(specs, tensor.Spec{Name: t.Name, Shape: t.Shape, Type: tensor.F32})
	}
	return specs
}

// HashFrozen records the hashes of the frozen tensors. kept holds all tensors that are not exchanged.
func (m *Model) HashFrozen(kept []byte) {
	if kept == nil {
		return
	}
	m.Frozen = map[string]string{}
	for _, t := range m.Specs {
		if t.Shared() {
			continue
		}
		size := t.Size() * t.Type.Size()
		if t.Policy == tensor.Frozen {
			m.Frozen[t.Name] = hashTensor(t, kept[:size]).String()
		}
		kept = kept[size:]
	}
}

// ChangedFrozen returns the name of a frozen tensor that differs between two sets of kept tensors, or "".
func ChangedFrozen(specs []tensor.Spec, now, before []byte) string {
	for _, t := range specs {
		if t.Shared() {
			continue
		}
		size := t.Size() * t.Type.Size()
		if t.Policy == tensor.Frozen && !bytes.Equal(now[:size], before[:size]) {
			return t.Name
		}
		now, before = now[size:], before[size:]
	}
	return ""
}

// hashTensor rounds floats to BF16 before hashing, because peers may compute in different precisions.
func hashTensor(t tensor.Spec, memory []byte) wire.Hash {
	if !t.Type.Float() {
		values := make([]float32, len(memory))
		for i, b := range memory {
			values[i] = float32(b)
		}
		return wire.ParamsHash(values)
	}
	values, rounded := make([]float32, t.Size()), make([]byte, 2*t.Size())
	t.Type.Read(values, memory)
	tensor.BF16.Write(rounded, values)
	tensor.BF16.Read(values, rounded)
	return wire.ParamsHash(values)
}

// Signature describes the tensors for the handshake: first the exchanged ones, then the frozen ones.
func (m *Model) Signature() wire.Signature {
	var s, frozen wire.Signature
	for _, t := range m.Specs {
		if t.Shared() {
			as := ""
			if t.Policy == tensor.Variance {
				as = "a variance"
			}
			s = append(s, wire.Tensor{Name: t.Name, Shape: t.Shape, DType: as})
		} else if content := m.Frozen[t.Name]; content != "" {
			frozen = append(frozen, wire.Tensor{Name: t.Name, Shape: t.Shape, DType: wire.Frozen + content})
		}
	}
	return append(s, frozen...)
}
