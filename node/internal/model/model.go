// Package model describes a peer's model: its tensors, its initial parameters, and the signature by which peers and
// checkpoints recognise it.
package model

import (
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
