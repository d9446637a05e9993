// Package snapshot converts the state of a peer to and from the files of a checkpoint. Package checkpoint stores those
// files atomically.
package snapshot

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/train/tensor"
)

// Files of a checkpoint.
const (
	modelFile   = checkpoint.ModelFile
	vectorsFile = "vectors.safetensors" // the machine's other vectors
	machineFile = "machine.json"
	trainerFile = "trainer.bin"
)

// EstimateVector names the vector of the machine's state that training resumes from.
const EstimateVector = "estimate"

// Snapshot is the state of a peer between two blocks. Its contents are never modified.
type Snapshot struct {
	Machine consensus.State
	Model   []float32 // parameters of the model file: the estimate or its moving average
	Trainer worker.State
}

// Format holds what is needed to encode the snapshots of one run.
type Format struct {
	Run             string
	Model           *model.Model
	Task            *task.Task // nil unless the model is built in
	Shards, Samples int        // size of the pooled data, with train.share: shards
}

// Encode returns the checkpoint files for s.
func (f Format) Encode(s Snapshot) ([]checkpoint.File, error) {
	machine, err := json.Marshal(s.Machine)
	if err != nil {
		return nil, err
	}
	files := []checkpoint.File{
		f.encodeModel(s), f.encodeVectors(s),
		checkpoint.Bytes(machineFile, machine), checkpoint.Bytes(trainerFile, s.Trainer.Data),
	}
	if d := s.Machine.Division; d != nil && d.Rota != nil {
		text, err := json.MarshalIndent(coverageOf(d.Rota, f.Shards, f.Samples), "", "  ")
		if err != nil {
			return nil, err
		}
		files = append(files, checkpoint.Bytes(coverageFile, append(text, '\n')))
	}
	return files, nil
}

// encodeModel returns the model file, with each tensor in the type that its framework uses.
func (f Format) encodeModel(s Snapshot) checkpoint.File {
	values, kept := s.Model, s.Trainer.Kept
	var tensors []checkpoint.Tensor
	for _, t := range f.Model.Specs {
		content := checkpoint.Tensor{Name: t.Name, Shape: t.Shape, Type: t.Type}
		switch size := t.Size(); {
		case !t.Shared():
			content.Raw, kept = kept[:size*t.Type.Size()], kept[size*t.Type.Size():]
		case t.Type == tensor.F32:
			content.Values, values = values[:size], values[size:]
		default:
			single := tensor.NewLayout([]tensor.Spec{t})
			buffer := make([]byte, single.Bytes)
			single.Write(buffer, values[:size])
			content.Raw, values = single.Of(0, buffer), values[size:]
		}
		tensors = append(tensors, content)
	}
	return checkpoint.File{Name: modelFile, Write: func(out io.Writer) error {
		metadata := map[string]string{"run": f.Run, "format": "pt"}
		if f.Task != nil {
			about, err := json.Marshal(f.Task.Saved())
			if err != nil {
				return err
			}
			metadata[checkpoint.TaskNote] = string(about)
		}
		return checkpoint.WriteTensors(out, tensors, metadata)
	}}
}

// encodeVectors returns the vectors file. It omits the estimate if the model file holds it exactly.
func (f Format) encodeVectors(s Snapshot) checkpoint.File {
	var tensors []checkpoint.Tensor
	for _, name := range slices.Sorted(maps.Keys(s.Machine.Vectors)) {
		if v := s.Machine.Vectors[name]; name != EstimateVector || !f.Model.Exact() || !slices.Equal(v, s.Model) {
			tensors = append(tensors, checkpoint.Tensor{Name: name, Shape: []int{len(v)}, Values: v})
		}
	}
	return checkpoint.File{Name: vectorsFile, Write: func(out io.Writer) error {
		return checkpoint.WriteTensors(out, tensors, nil)
	}}
}

// Decode reads the snapshot in a checkpoint.
func (f Format) Decode(loaded *checkpoint.Loaded) (s Snapshot, err error) {
	machine, err := loaded.ReadAll(machineFile)
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(machine, &s.Machine); err != nil {
		return s, err
	}
	if s.Machine.Steps != loaded.Manifest.Steps {
		return s, fmt.Errorf("%s is at step %d instead of %d", machineFile, s.Machine.Steps, loaded.Manifest.Steps)
	}
	if err := f.decodeTensors(loaded, &s); err != nil {
		return s, err
	}
	s.Trainer.Step = s.Machine.Steps
	s.Trainer.Data, err = loaded.ReadAll(trainerFile)
	return s, err
}

// decodeTensors reads the model file and the vectors file into s.
func (f Format) decodeTensors(loaded *checkpoint.Loaded, s *Snapshot) error {
	err := loaded.Read(modelFile, func(r io.Reader, size int64) error {
		tensors, _, err := checkpoint.ReadTensors(r, size)
		if err != nil {
			return err
		}
		buffer, err := checkpoint.Fill(tensors, f.Model.Layout)
		if err != nil {
			return err
		}
		s.Model, s.Trainer.Kept = f.Model.Read(buffer, nil), f.Model.Kept(buffer)
		return nil
	})
	if err != nil {
		return err
	}
	s.Machine.Vectors = map[string][]float32{EstimateVector: s.Model}
	return loaded.Read(vectorsFile, func(r io.Reader, size int64) error {
		tensors, _, err := checkpoint.ReadTensors(r, size)
		for _, t := range tensors {
			if len(t.Values) != f.Model.Params {
				return fmt.Errorf("%s has %d values, the model has %d", t.Name, len(t.Values), f.Model.Params)
			}
			s.Machine.Vectors[t.Name] = t.Values
		}
		return err
	})
}

// coverageFile records which samples the model was trained on, with train.share: shards.
const coverageFile = "ledger.json"

// coverage is the progress of all peers through the data, as known to this peer.
type coverage struct {
	V       int             `json:"v"`
	Samples int             `json:"samples"` // in all shards
	Shards  int             `json:"shards"`
	Passes  uint64          `json:"passes"` // completed passes over all samples
	Partly  []shardProgress `json:"partly"` // progress of the current pass
}

// shardProgress is the progress of one shard in the current pass.
type shardProgress struct {
	Shard   int            `json:"shard"`
	Trained int            `json:"trained"` // samples
	Of      int            `json:"of"`
	By      consensus.Peer `json:"by"` // last lease holder
}

// coverageOf summarises a lease table.
func coverageOf(r *consensus.RotaState, shards, samples int) coverage {
	l := coverage{V: 1, Samples: samples, Shards: min(shards, samples), Passes: r.Pass - 1, Partly: []shardProgress{}}
	for _, lease := range r.Leases {
		if lease.Done > 0 {
			size := (lease.Shard+1)*samples/l.Shards - lease.Shard*samples/l.Shards
			l.Partly = append(l.Partly, shardProgress{lease.Shard, lease.Done, size, lease.Holder})
		}
	}
	return l
}
