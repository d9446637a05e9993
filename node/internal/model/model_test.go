package model

import (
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
	sign := func(local, body float32) (wire.Hash, []byte) {
		m, kept := Model{Layout: tensor.NewLayout(specs)}, make([]byte, 8)
		tensor.F32.Write(kept, []float32{local, body})
		m.HashFrozen(kept)
		return m.Signature().Hash(), kept
	}
	original, before := sign(0, 1)
	for _, c := range []struct {
		local, body float32
		sameHash    bool
		changed     string
	}{
		{7, 1, true, ""},
		{0, 1.001, true, "body"}, // equal in BF16
		{0, 1.1, false, "body"},
	} {
		hash, kept := sign(c.local, c.body)
		if changed := ChangedFrozen(specs, kept, before); (hash == original) != c.sameHash || changed != c.changed {
			t.Errorf("%+v: same hash %t, changed %q", c, hash == original, changed)
		}
	}
}
