package checkpoint

import (
	"slices"
	"strings"

	"github.com/starling-ml/starling/train/tensor"
)

// BuffersFile holds the buffers of a script that are not declared tensors, or no longer have the declared shape.
const BuffersFile = "buffers.safetensors"

// hidden reports whether exports leave out a tensor of BuffersFile, because the model's state dict lacks it.
func hidden(name string) bool { return strings.HasPrefix(name, "(hidden) ") }

// withBuffers puts the BuffersFile of a checkpoint, which may be nil, before the files whose tensors it overrides.
func withBuffers(files []*Staged, l *Loaded) []*Staged {
	if l == nil {
		return files
	}
	return append(appendFile(nil, l.dir, l.Manifest, BuffersFile), files...)
}

// Tensors reads the tensors and metadata of the model into memory.
func (e *Export) Tensors() ([]Tensor, map[string]string, error) {
	tensors, notes, err := e.index.Tensors()
	if err != nil {
		return nil, nil, err
	}
	seen := map[string]bool{}
	tensors = slices.DeleteFunc(tensors, func(t Tensor) bool {
		outdated := seen[t.Name]
		seen[t.Name] = true
		return outdated || hidden(t.Name)
	})
	return tensors, notes, e.readAveraged(tensors)
}

// Specs returns the tensors in the order of the files.
func (x *Index) Specs() []tensor.Spec { return slices.Clone(x.specs) }
