// Package model describes a peer's model: its tensors, its initial parameters, and the signature by which peers and
// checkpoints recognise it.
package model

import (
	"cmp"

	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

// Model describes the tensors that a peer trains.
type Model struct {
	tensor.Layout
	tensor.Identity
	Initial []float32 // nil with InPlace, and once the state machine has them
	// InitialHash is compared in the handshake. It is zero if each peer initialises its own model.
	InitialHash wire.Hash
	Frozen      map[string]string // hashes of the frozen tensors at the start of the run, by name
	InPlace     bool              // a training script holds the only copy of the parameters
	Resumed     bool              // the layout was read from a checkpoint
	Source      string            // for display
}

// New returns a float32 model that starts from the same parameters on every peer.
func New(tensors []train.Tensor, initial []float32, source string) *Model {
	return &Model{
		Layout:  tensor.NewLayout(tensor.Float32Specs(tensors)),
		Initial: initial, InitialHash: wire.ParamsHash(initial), Source: source,
	}
}

// Signature describes the tensors for the handshake: first the exchanged ones, then the frozen ones. It does
// not depend on whether a frozen tensor is declared or in the base.
func (m *Model) Signature() wire.Signature {
	var s, frozen wire.Signature
	if m.Withholds {
		s = append(s, wire.Withheld())
	}
	inBase := map[string]bool{}
	for _, t := range m.Base {
		inBase[t.Name] = true
		frozen = append(frozen, wire.Tensor{
			Name: t.Name, Shape: t.Shape, DType: wire.Frozen + cmp.Or(m.Frozen[t.Name], t.Hash),
		})
	}
	for _, t := range m.Specs {
		if t.Shared() {
			as := ""
			if t.Policy == tensor.Variance {
				as = "a variance"
			}
			s = append(s, wire.Tensor{Name: t.Name, Shape: t.Shape, DType: as})
		} else if content := m.Frozen[t.Name]; content != "" && !inBase[t.Name] {
			frozen = append(frozen, wire.Tensor{Name: t.Name, Shape: t.Shape, DType: wire.Frozen + content})
		}
	}
	return append(s, frozen...)
}

// FullIdentity returns the identity with all frozen tensors in its base, so that a trainer may declare or hash each.
func (m *Model) FullIdentity() tensor.Identity {
	id := tensor.Identity{Base: m.Undeclared(m.Specs), Settings: m.Settings}
	for _, t := range m.Specs {
		if hash := m.Frozen[t.Name]; hash != "" {
			id.Base = append(id.Base, tensor.Hashed{Name: t.Name, Shape: t.Shape, Hash: hash})
		}
	}
	return id
}

// LargeBytes is the size from which an agent avoids extra copies, in memory and in checkpoints.
const LargeBytes = 16_000_000

// Large reports whether the parameter vector has at least LargeBytes.
func (m *Model) Large() bool { return m.Params >= LargeBytes/4 }

// LargeFrozen reports whether the frozen tensors have at least LargeBytes.
func (m *Model) LargeFrozen() bool {
	size := int64(0)
	for _, t := range m.Specs {
		if t.Policy == tensor.Frozen {
			size += int64(t.Size()) * int64(t.Type.Size())
		}
	}
	return size >= LargeBytes
}

// Metadata returns the metadata of a run's model files.
func Metadata(run string) map[string]string { return map[string]string{"run": run, "format": "pt"} }
