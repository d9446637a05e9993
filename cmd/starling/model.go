package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/train/task"
)

// newModel returns `starling model`.
func newModel() *cobra.Command {
	return group("model", "evaluate, apply and export trained models", newModelEval(), newModelPredict(), newModelExport(),
		newModelSplit(), newModelPredictPart())
}

// model holds the flags of the commands that read a trained model.
type model struct{ inputs }

const modelLong = `MODEL is a folder of checkpoints, one checkpoint, or a safetensors file, of a
built-in task. The model records its task. If the data set is not built in,
pass the agent's configuration or the manifest with -f to locate it.
To evaluate a training script's model, load the output of starling model export.`

// taskMaker returns the task of a model, given the description that was saved with it, which may be nil.
type taskMaker func(*task.Saved) (*task.Task, error)

// predictor returns a task that can make predictions.
func (m *model) predictor(saved *task.Saved) (*task.Task, error) {
	if saved != nil && saved.Scales != nil {
		return saved.Predictor() // the training data may have changed or moved
	}
	return m.taskWithData(saved)
}

// indexModel indexes the model at a path, and warns if that is not the newest checkpoint.
func indexModel(stderr io.Writer, path string) (*checkpoint.Index, error) {
	index, err := checkpoint.IndexModel(path)
	if err != nil {
		return nil, exit{exitcode.Usage, err}
	}
	printFallback(stderr, index.Fallback())
	return index, nil
}

// printFallback prints the warning about skipped checkpoints, if there is one.
func printFallback(stderr io.Writer, text string) {
	if text != "" {
		fmt.Fprintln(stderr, "warning:", text)
	}
}

// openModel returns the task and the parameters of the model at a path.
func openModel(stderr io.Writer, path string, makeTask taskMaker) (*task.Task, []float32, error) {
	index, err := indexModel(stderr, path)
	if err != nil {
		return nil, nil, err
	}
	return readModel(index, path, makeTask)
}

// readModel is openModel for a model that is already indexed.
func readModel(index *checkpoint.Index, path string, makeTask taskMaker) (*task.Task, []float32, error) {
	tensors, notes, err := index.Tensors()
	if err != nil {
		return nil, nil, exit{exitcode.Usage, err}
	}
	var saved *task.Saved
	if note := notes[checkpoint.TaskNote]; note != "" {
		if err := json.Unmarshal([]byte(note), &saved); err != nil {
			return nil, nil, usage("%s: read its task description: %w", path, err)
		}
	}
	t, err := makeTask(saved)
	if err != nil {
		return nil, nil, err
	}
	params, err := checkpoint.Flatten(tensors, t.Tensors())
	if err != nil {
		return nil, nil, exit{exitcode.Usage, fmt.Errorf("%s: %w: it is not of the built-in task %s, %s; "+
			"name its own with -f or --set, or if a script trained it, export it: %s", path, err, t.Spec.Dataset, t.Spec.Model,
			hint.Command("model", "export", path, "model.npz"))}
	}
	return t, params, nil
}

// taskWithData returns a model's task with the data that the flags name. The columns of a table keep the encoding that
// they had when the model was saved.
func (m *model) taskWithData(saved *task.Saved) (*task.Task, error) {
	spec, err := m.spec()
	if err != nil {
		return nil, err
	}
	switch {
	case saved == nil:
	case len(m.files)+len(m.set) == 0 && saved.Scales != nil:
		return nil, usage("the model was trained on a table: to locate it, name the agent's configuration with -f")
	case len(m.files)+len(m.set) == 0:
		spec = saved.Of(task.Spec{})
	case saved.Scales != nil && saved.Dataset == spec.Dataset:
		spec = saved.Of(spec)
	}
	t, err := task.Load(context.Background(), spec)
	if err != nil {
		return nil, exit{exitcode.Usage, fmt.Errorf("load the data: %w", err)}
	}
	return t, nil
}

// spec returns the task that the files and flags describe.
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

// finite returns nil for NaN and infinity, which JSON cannot represent.
func finite(x float64) *float64 {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	return &x
}
