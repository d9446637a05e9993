package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/train/task"
)

// newModel returns `starling model`.
func newModel() *cobra.Command {
	return group("model", "use what was learned", newModelEval(), newModelPredict(), newModelExport())
}

// model are the flags with which a trained model is read.
type model struct{ inputs }

const modelLong = `MODEL is a folder of checkpoints, one checkpoint, or a safetensors file, of a
built-in task. It says itself what it learned; -f, with the configuration of the
agent or the manifest, says where the data are if they are no built-in ones.
Training scripts judge their own models, also from what starling model export
writes.`

// load returns the parameters of the model at a path and its task, with samples to judge it by.
func (m *model) load(path string) (*task.Task, []float32, error) { return m.open(path, m.judged) }

// ask returns the parameters of the model at a path and a task that can be asked about rows.
func (m *model) ask(path string) (*task.Task, []float32, error) {
	return m.open(path, func(saved *task.Saved) (*task.Task, error) {
		if saved != nil && saved.Scales != nil {
			return saved.Asked() // the data may have changed, or be elsewhere
		}
		return m.judged(saved)
	})
}

func (m *model) open(path string, of func(*task.Saved) (*task.Task, error)) (*task.Task, []float32, error) {
	tensors, notes, err := checkpoint.ReadModel(path)
	if err != nil {
		return nil, nil, exit{exitUsage, err}
	}
	var saved *task.Saved
	if note := notes[checkpoint.TaskNote]; note != "" {
		if err := json.Unmarshal([]byte(note), &saved); err != nil {
			return nil, nil, usage("%s: what it says of its task: %w", path, err)
		}
	}
	t, err := of(saved)
	if err != nil {
		return nil, nil, err
	}
	params, err := checkpoint.Flatten(tensors, t.Tensors())
	if err != nil {
		return nil, nil, exit{exitUsage, fmt.Errorf("%s: %w: it is not of the built-in task %s, %s; name its own with -f or "+
			"--set, or if a script trained it, export it: %s", path, err, t.Spec.Dataset, t.Spec.Model,
			hint.Command("model", "export", path, "model.npz"))}
	}
	return t, params, nil
}

// judged returns the task of a model on the data that the flags name. What a table's columns mean is what they meant
// when the model was saved.
func (m *model) judged(saved *task.Saved) (*task.Task, error) {
	spec, err := m.spec()
	if err != nil {
		return nil, err
	}
	switch {
	case saved == nil:
	case len(m.files)+len(m.set) == 0 && saved.Scales != nil:
		return nil, usage("the model learned from a table: name the agent's configuration with -f, which says where that is")
	case len(m.files)+len(m.set) == 0:
		spec = saved.Of(task.Spec{})
	case saved.Scales != nil && saved.Dataset == spec.Dataset:
		spec = saved.Of(spec)
	}
	t, err := task.Load(context.Background(), spec)
	if err != nil {
		return nil, exit{exitUsage, fmt.Errorf("load the data: %w", err)}
	}
	return t, nil
}

// spec returns the task that the files and flags say.
func (m *model) spec() (task.Spec, error) {
	files, err := m.readManifests()
	if err != nil {
		return task.Spec{}, err
	}
	if len(files) == 0 {
		only := struct {
			Train settings.Train `yaml:"train"`
		}{settings.DefaultTrain()}
		document := settings.Load(&only, m.sources(kindTestnet, nil))
		only.Train.Check(document, "train", nil)
		return only.Train.Spec(), document.Err()
	}
	kind := kindOf(files)
	sources := m.sources(kind, files)
	if kind == kindTestnet {
		loaded, err := testnet.Load(sources)
		return loaded.Train.Spec(), err
	}
	config, _, err := node.Load(sources)
	return config.Train.Spec(), err
}

// finite returns a number for JSON, which has neither NaN nor infinity.
func finite(x float64) *float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	return &x
}
