package repurpose

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train"
)

func saved(t *testing.T, write func(io.Writer) error) string {
	var file bytes.Buffer
	path := filepath.Join(t.TempDir(), "file.safetensors")
	if write(&file) != nil || os.WriteFile(path, file.Bytes(), 0o600) != nil {
		t.Fatal("cannot write", path)
	}
	return path
}

type shapes map[string][]int

// linear reads tensors whose values count from 1.
func linear(t *testing.T, all shapes, order ...string) (Network, error) {
	var tensors []checkpoint.Tensor
	for name, shape := range all {
		values := make([]float32, train.Tensor{Shape: shape}.Size())
		for i := range values {
			values[i] = float32(i + 1)
		}
		tensors = append(tensors, checkpoint.Tensor{Name: name, Shape: shape, Values: values})
	}
	path := saved(t, func(w io.Writer) error { return checkpoint.WriteTensors(w, tensors, nil) })
	return FromLinear(must(checkpoint.IndexModel(path)), order)
}

func TestLinearLayersAreOrderedAndTransposed(t *testing.T) {
	for _, n := range []Network{
		must(linear(t, shapes{"net.8.weight": {2, 3}, "net.8.bias": {2}, "net.10.weight": {1, 2}})),
		must(linear(t, shapes{"stem.weight": {2, 3}, "stem.bias": {2}, "head.weight": {1, 2}}, "stem", "head")),
	} {
		if !slices.Equal(n.Widths, []int{3, 2, 1}) || !slices.Equal(n.Params, []float32{1, 4, 2, 5, 3, 6, 1, 2, 1, 2, 0}) {
			t.Errorf("got %v", n)
		}
	}
}

func TestUnsupportedLayersAreNamed(t *testing.T) {
	for text, all := range map[string]shapes{
		`"conv.weight" of shape [2 1 3 3]`: {"conv.weight": {2, 1, 3, 3}, "conv.bias": {2}},
		`"1.weight" of shape [2]`:          {"0.weight": {2, 3}, "1.weight": {2}, "1.bias": {2}},
		`"scale"`:                          {"0.weight": {2, 3}, "scale": {1}},
		`"0.bias" is [3]`:                  {"0.weight": {2, 3}, "0.bias": {3}},
		`"1.weight" takes 3 inputs`:        {"0.weight": {2, 3}, "1.weight": {2, 3}},
		"do not show their order":          {"a.weight": {2, 2}, "b1.weight": {2, 2}},
	} {
		_, err := linear(t, all)
		wantError(t, err, text)
	}
}

func TestADamagedPartIsRefused(t *testing.T) {
	for text, change := range map[string]func(*Part){
		"checksum": func(p *Part) { p.params[0]++ },
		"upgrade":  func(p *Part) { p.Version++ },
		"do not fit": func(p *Part) {
			p.Stages[0].Send[1][0] = 2
			p.Digests[0] = p.digest(p.note())
		},
	} {
		part := splitOf(t, randomNetwork(1, 4, 4, 2), equalWorkers(2, 1)).Parts()[0]
		change(part)
		_, err := ReadPart(saved(t, part.Write))
		wantError(t, err, text)
	}
}
