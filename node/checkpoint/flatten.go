package checkpoint

import (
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
	if err := matchModel(specsOf(tensors), model.Specs); err != nil {
		return nil, err
	}
	buffer := make([]byte, model.Bytes)
	for i, s := range model.Specs {
		if t := byName[s.Name]; t.Type == s.Type && t.Raw != nil {
			copy(model.Of(i, buffer), t.Raw)
		} else {
			s.Type.Write(model.Of(i, buffer), t.floats())
		}
	}
	return buffer, nil
}

func matchModel(file, model []tensor.Spec) error {
	for _, want := range model {
		at := slices.IndexFunc(file, func(s tensor.Spec) bool { return s.Name == want.Name })
		if at < 0 {
			return missingTensorError(want, file, model)
		}
		if err := matchTensor(file[at], want); err != nil {
			return err
		}
	}
	if len(file) > len(model) {
		return fmt.Errorf("the file has %d tensors, the model %d", len(file), len(model))
	}
	return nil
}

func matchTensor(got, want tensor.Spec) error {
	if !slices.Equal(got.Shape, want.Shape) || got.Type != want.Type && !(got.Type.Float() && want.Type.Float()) {
		return fmt.Errorf("%s in the file, and %s in the model", got, want)
	}
	return nil
}

// missingTensorError names a missing tensor and a likely substitute: libraries differ in which of two tied tensors
// they save.
func missingTensorError(want tensor.Spec, tensors, model []tensor.Spec) error {
	for _, t := range tensors {
		known := slices.ContainsFunc(model, func(s tensor.Spec) bool { return s.Name == t.Name })
		if !known && slices.Equal(t.Shape, want.Shape) {
			return fmt.Errorf("tensor %q is missing, and %q is not in the model: if they are the same, "+
				"load the file in the training script, before starling.wrap", want.Name, t.Name)
		}
	}
	return fmt.Errorf("tensor %q is missing", want.Name)
}
