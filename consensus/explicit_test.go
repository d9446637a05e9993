package consensus

import (
	"testing"

	"github.com/starling-ml/starling/vec"
)

func TestPulseWarnsOfCodecSlim(t *testing.T) {
	w := compose(t, coded("pulse", vec.Codec{Kind: vec.Slim})).Warnings
	if len(w) != 1 || w[0].ID != "W015 slim-misses-target" {
		t.Errorf("the warnings are %v", w)
	}
	if w := compose(t, coded("pulse", vec.Codec{Kind: vec.Int8})).Warnings; w != nil {
		t.Errorf("with int8 the warnings are %v", w)
	}
}
