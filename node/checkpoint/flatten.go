package checkpoint

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/tensor"
)

// Flatten concatenates tensors into the parameter vector of model. The error names the first mismatch.
func Flatten(tensors []Tensor, model []train.Tensor) ([]float32, error) {
	byName := make(map[string]Tensor, len(tensors))
	for _, t := range tensors {
		byName[t.Name] = t
	}
	var flat []float32
	for _, want := range model {
		got, ok := byName[want.Name]
		if !ok {
			return nil, fmt.Errorf("tensor %q is missing", want.Name)
		}
		if !slices.Equal(got.Shape, want.Shape) {
			return nil, fmt.Errorf("tensor %q is %v in the file and %v in the model", want.Name, got.Shape, want.Shape)
		}
		if got.Raw != nil && !got.Type.Float() {
			return nil, fmt.Errorf("tensor %q is %s in the file: parameters are floats", want.Name, got.Type)
		}
		flat = append(flat, got.floats()...)
	}
	if len(tensors) > len(model) {
		return nil, fmt.Errorf("the file has %d tensors, the model %d", len(tensors), len(model))
	}
	return flat, nil
}

// floats returns the elements as float32.
func (t Tensor) floats() []float32 {
	if t.Raw == nil {
		return t.Values
	}
	values := make([]float32, len(t.Raw)/t.Type.Size())
	t.Type.Read(values, t.Raw)
	return values
}

// Fill copies tensors into a buffer with the model's layout, converting between float types. The error names the first
// mismatch.
func Fill(tensors []Tensor, model tensor.Layout) ([]byte, error) {
	byName := make(map[string]Tensor, len(tensors))
	for _, t := range tensors {
		byName[t.Name] = t
	}
	buffer := make([]byte, model.Bytes)
	for i, s := range model.Specs {
		t, ok := byName[s.Name]
		if !ok {
			return nil, missingTensorError(s, tensors, model.Specs)
		}
		got := tensor.Spec{Name: s.Name, Shape: t.Shape, Type: cmp.Or(t.Type, tensor.F32)}
		same := got.Type == s.Type
		if !slices.Equal(got.Shape, s.Shape) || !same && !(got.Type.Float() && s.Type.Float()) {
			return nil, fmt.Errorf("%s in the file, and %s in the model", got, s)
		}
		if same && t.Raw != nil {
			copy(model.Of(i, buffer), t.Raw)
		} else {
			s.Type.Write(model.Of(i, buffer), t.floats())
		}
	}
	if len(tensors) > len(model.Specs) {
		return nil, fmt.Errorf("the file has %d tensors, the model %d", len(tensors), len(model.Specs))
	}
	return buffer, nil
}

// missingTensorError names a missing tensor and a likely substitute: libraries differ in which of two tied tensors
// they save.
func missingTensorError(want tensor.Spec, tensors []Tensor, model []tensor.Spec) error {
	for _, t := range tensors {
		known := slices.ContainsFunc(model, func(s tensor.Spec) bool { return s.Name == t.Name })
		if !known && slices.Equal(t.Shape, want.Shape) {
			return fmt.Errorf("tensor %q is missing, and %q is not in the model: if they are the same, "+
				"load the file in the training script, before starling.wrap", want.Name, t.Name)
		}
	}
	return fmt.Errorf("tensor %q is missing", want.Name)
}
