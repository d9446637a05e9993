// Package snapshot converts the state of a peer to and from the files of a checkpoint. Package checkpoint stores those
// files atomically.
package snapshot

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/train/tensor"
)

// Files of a checkpoint.
const (
	modelFile     = checkpoint.ModelFile
	vectorsFile   = "vectors.safetensors" // the machine's other vectors
	machineFile   = "machine.json"
	trainerFile   = "trainer.bin"
	retentionFile = "retention.json" // only if drift was high
)

// EstimateVector names the vector of the machine's state that training resumes from.
const EstimateVector = "estimate"

// Snapshot is the state of a peer between two blocks. Its contents are never modified.
type Snapshot struct {
	Machine consensus.State
	Model   []float32 // parameters of the model file: the estimate or its moving average; nil in place
	Trainer worker.State
}

// Format holds what is needed to encode the snapshots of one run.
type Format struct {
	Run             string
	Model           *model.Model // with InPlace, it is in Snapshot.Trainer, and there are no vectors
	Task            *task.Task   // nil unless the model is built in
	Shards, Samples int          // size of the pooled data, with train.share: shards
}

// Save writes s as a checkpoint.
func (f Format) Save(store *checkpoint.Store, m checkpoint.Manifest, s Snapshot) (checkpoint.Saved, error) {
	files, err := f.encode(s)
	if err != nil {
		return checkpoint.Saved{}, err
	}
	staged := map[string]*checkpoint.Staged{trainerFile: s.Trainer.Data}
	if s.Trainer.Frozen != nil {
		staged[checkpoint.FrozenFile] = s.Trainer.Frozen
	}
	if s.Trainer.Export != nil {
		staged[checkpoint.ExportFile] = s.Trainer.Export
	}
	if s.Trainer.Buffers != nil {
		staged[checkpoint.BuffersFile] = s.Trainer.Buffers
	}
	if f.Model.InPlace {
		staged[modelFile] = s.Trainer.Tensors
	} else {
		files = append(files, checkpoint.File{Name: modelFile, Write: func(w io.Writer) error { return f.writeModel(w, s) }})
	}
	return store.SaveStaged(m, staged, files...)
}

// encode returns the files for the machine's state.
func (f Format) encode(s Snapshot) ([]checkpoint.File, error) {
	machine, err := json.Marshal(s.Machine)
	if err != nil {
		return nil, err
	}
	files := []checkpoint.File{f.encodeVectors(s), checkpoint.Bytes(machineFile, machine)}
	if r := s.Machine.Retention; r != nil {
		text, err := json.Marshal(r)
		if err != nil {
			return nil, err
		}
		files = append(files, checkpoint.Bytes(retentionFile, append(text, '\n')))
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

// writeModel writes the model file, with each tensor in the type that its framework uses.
func (f Format) writeModel(out io.Writer, s Snapshot) error {
	metadata := model.Metadata(f.Run)
	if f.Task != nil {
		about, err := json.Marshal(f.Task.Saved())
		if err != nil {
			return err
		}
		metadata[checkpoint.TaskNote] = string(about)
	}
	kept, err := checkpoint.NewIndex(s.Trainer.Tensors)
	if err != nil {
		return err
	}
	specs := slices.DeleteFunc(slices.Clone(f.Model.Specs), func(t tensor.Spec) bool {
		return t.Policy == tensor.Frozen && s.Trainer.Frozen != nil
	})
	values, rest := make([][]float32, len(specs)), s.Model
	for i, t := range specs {
		if t.Shared() {
			values[i], rest = rest[:t.Size()], rest[t.Size():]
		}
	}
	return checkpoint.StreamTensors(out, specs, metadata, func(i int, w io.Writer) error {
		t := specs[i]
		if !t.Shared() {
			return kept.Copy(t, w)
		}
		return model.WriteValues(w, t, values[i])
	})
}

// Trim removes the vectors that a restarted peer receives or publishes again: its links begin with whole estimates.
// It also removes the estimate, for which the model file stands in.
func Trim(s consensus.State) {
	maps.DeleteFunc(s.Vectors, func(name string, _ []float32) bool {
		kind, _, _ := strings.Cut(name, "/")
		return slices.Contains([]string{EstimateVector, "last", "replica", "letter", "base", "flying", "heard"}, kind)
	})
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

// Decode reads the snapshot in a checkpoint. The caller must release the trainer's state.
func (f Format) Decode(loaded *checkpoint.Loaded, spool checkpoint.Spool) (s Snapshot, err error) {
	if err := readJSON(loaded, machineFile, &s.Machine); err != nil {
		return s, err
	}
	if _, ok := loaded.Manifest.Files[retentionFile]; ok {
		if err := readJSON(loaded, retentionFile, &s.Machine.Retention); err != nil {
			return s, err
		}
	}
	if s.Machine.Steps != loaded.Manifest.Steps {
		return s, fmt.Errorf("%s is at step %d instead of %d", machineFile, s.Machine.Steps, loaded.Manifest.Steps)
	}
	s.Trainer.Step = s.Machine.Steps
	if s.Trainer.Tensors, err = spool.Adopt(loaded, modelFile); err == nil {
		s.Trainer.Data, err = spool.Adopt(loaded, trainerFile)
	}
	for name, file := range map[string]**checkpoint.Staged{
		checkpoint.FrozenFile: &s.Trainer.Frozen, checkpoint.ExportFile: &s.Trainer.Export,
		checkpoint.BuffersFile: &s.Trainer.Buffers,
	} {
		if _, ok := loaded.Manifest.Files[name]; ok && err == nil {
			*file, err = spool.Adopt(loaded, name)
		}
	}
	if err == nil {
		err = f.decodeTensors(loaded, &s)
	}
	if err != nil {
		s.Trainer.Release()
	}
	return s, err
}

func readJSON(loaded *checkpoint.Loaded, name string, value any) error {
	text, err := loaded.ReadAll(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// decodeTensors validates the model file. Unless the model is trained in place, it reads all vectors into s.
func (f Format) decodeTensors(loaded *checkpoint.Loaded, s *Snapshot) error {
	index, err := checkpoint.NewIndex(s.Trainer.Tensors, s.Trainer.Frozen)
	if err == nil {
		err = index.Check(f.Model.Specs)
	}
	if err == nil && !f.Model.InPlace {
		s.Model, err = f.Model.Vector(func(i int, w io.Writer) error { return index.Copy(f.Model.Specs[i], w) })
	}
	if err != nil {
		return fmt.Errorf("checkpoint %s: %s: %w", loaded.Name, modelFile, err)
	}
	if f.Model.InPlace {
		return nil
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
