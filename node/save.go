package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/retention"
	"github.com/starling-ml/starling/observe"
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
const estimateVector = "estimate"

// snapshot is a peer between two blocks. Nothing in it is written again.
type snapshot struct {
	state    consensus.State
	model    []float32        // for the model file: the estimate, or its moving average
	retained *retention.State // nil: drift is low
	// trainer may take its time, as it may be in another process.
	trainer func() (trainerState, error)
	loss    *float64 // on held-out samples, or where there are none that of the last block; nil: not known yet
}

func (n *Node) snapshot() snapshot {
	s := snapshot{state: n.machine.State(), model: n.retention.Model(n.machine.Params())}
	s.retained = n.retention.Save(s.state.Vectors)
	s.loss = n.evalLoss
	if n.worker.external != nil {
		if loss := float64(s.state.Loss); loss > 0 {
			s.loss = &loss
		}
		s.trainer = n.worker.external.State()
		return s
	}
	state, err := n.worker.state()
	s.trainer = func() (trainerState, error) { return trainerState{Data: state}, err }
	return s
}

// save writes a checkpoint. It runs beside the loop.
func (n *Node) save(s snapshot) observe.Checkpoint {
	began := time.Now()
	done := observe.Checkpoint{Step: s.state.Steps, Outcome: "ok"}
	machine, err := json.Marshal(s.state)
	trainer, failed := s.trainer()
	if err = errors.Join(err, failed); err == nil {
		var saved checkpoint.Saved
		saved, err = n.store.Save(n.manifest(s), append(append(n.ledgerContent(s.state), s.retained.Files()...),
			n.encodeModel(s, trainer.Kept), n.encodeVectors(s),
			checkpoint.Bytes(machineFile, machine), checkpoint.Bytes(trainerFile, trainer.Data))...)
		done.Bytes = saved.Bytes
	}
	if err != nil {
		done.Outcome, done.Error = "failed", err.Error()
	}
	done.Took = observe.Number(time.Since(began).Seconds())
	return done
}

func (n *Node) manifest(s snapshot) checkpoint.Manifest {
	m := checkpoint.Manifest{
		Run: n.config.Run, Peer: string(n.ID()), Signature: n.model.Signature().Hash().String(),
		Recipe: string(n.config.Train.Recipe), Seed: n.config.Train.Seed,
		Round: s.state.Round, Steps: s.state.Steps, Saved: time.Now().UTC(), Loss: s.loss,
	}
	if n.task == nil {
		m.Tensors, m.Frozen = n.model.Specs, n.model.Frozen
	} else {
		m.Terms = n.task.Terms()
	}
	return m
}

// encodeModel returns the model file, with each tensor in the type that its framework uses.
func (n *Node) encodeModel(s snapshot, kept []byte) checkpoint.File {
	values := s.model
	var tensors []checkpoint.Tensor
	for _, t := range n.model.Specs {
		content := checkpoint.Tensor{Name: t.Name, Shape: t.Shape, Type: t.Type}
		switch size := t.Size(); {
		case !t.Shared():
			content.Raw, kept = kept[:size*t.Type.Size()], kept[size*t.Type.Size():]
		case t.Type == tensor.F32:
			content.Values, values = values[:size], values[size:]
		default:
			alone := tensor.NewLayout([]tensor.Spec{t})
			buffer := make([]byte, alone.Bytes)
			alone.Write(buffer, values[:size])
			content.Raw, values = alone.Of(0, buffer), values[size:]
		}
		tensors = append(tensors, content)
	}
	return checkpoint.File{Name: modelFile, Write: func(out io.Writer) error {
		notes := map[string]string{"run": n.config.Run, "format": "pt"}
		if n.task != nil {
			about, err := json.Marshal(n.task.Saved())
			if err != nil {
				return err
			}
			notes[checkpoint.TaskNote] = string(about)
		}
		return checkpoint.WriteTensors(out, tensors, notes)
	}}
}

// encodeVectors returns the vectors file. It omits the estimate if the model file holds it exactly.
func (n *Node) encodeVectors(s snapshot) checkpoint.File {
	var tensors []checkpoint.Tensor
	for _, name := range slices.Sorted(maps.Keys(s.state.Vectors)) {
		if v := s.state.Vectors[name]; name != estimateVector || !n.model.Exact() || !slices.Equal(v, s.model) {
			tensors = append(tensors, checkpoint.Tensor{Name: name, Shape: []int{len(v)}, Values: v})
		}
	}
	return checkpoint.File{Name: vectorsFile, Write: func(out io.Writer) error {
		return checkpoint.WriteTensors(out, tensors, nil)
	}}
}

// resume restores the machine from the newest usable checkpoint, or creates one if there is none.
func (n *Node) resume(c consensus.Config) (*consensus.Machine, error) {
	if n.store == nil {
		return consensus.New(c)
	}
	if n.options.Fresh {
		if count, err := n.store.PutAside(); err != nil {
			return nil, err
		} else if count > 0 {
			n.options.Say("fresh      %d earlier checkpoints were put aside", count)
		}
	}
	want := checkpoint.Wanted{Run: n.config.Run, Peer: string(n.ID()), Signature: n.model.Signature().Hash().String()}
	if n.task != nil {
		want.Terms = n.task.Terms()
	}
	var useless error // of the newest checkpoint that is intact but cannot be restored
	for {
		loaded, skipped, err := n.store.Latest(want)
		if useless != nil && loaded == nil {
			return nil, useless
		}
		if err != nil {
			return nil, err
		}
		var machine *consensus.Machine
		if loaded == nil {
			machine, err = consensus.New(c)
		} else if machine, err = n.restore(c, loaded); err != nil {
			n.store.Refuse(loaded.Name, err)
			if useless == nil {
				useless = fmt.Errorf("resume from %s: %w; --fresh starts anew", loaded.Name, err)
			}
			continue
		}
		for _, s := range skipped {
			n.options.Say("%s", s)
		}
		if loaded != nil {
			n.joining = false
			n.options.Say("resumed    %s at step %d, round %d", loaded.Name, machine.Steps(), machine.Round())
		}
		return machine, err
	}
}

func (n *Node) restore(c consensus.Config, loaded *checkpoint.Loaded) (*consensus.Machine, error) {
	var s consensus.State
	machine, err := loaded.ReadAll(machineFile)
	if err == nil {
		err = json.Unmarshal(machine, &s)
	}
	if err == nil && s.Steps != loaded.Manifest.Steps {
		err = fmt.Errorf("%s is of step %d instead of %d", machineFile, s.Steps, loaded.Manifest.Steps)
	}
	if err == nil {
		s.Vectors, err = n.vectors(loaded)
	}
	if err == nil {
		err = n.restoreTrainer(loaded, s.Steps)
	}
	if err != nil {
		return nil, err
	}
	c.Join = false
	restored, err := consensus.Restore(c, s)
	if err != nil {
		return nil, err
	}
	return restored, n.retention.Load(loaded, s.Vectors)
}

// restoreTrainer gives the trainer its state, at once or when it attaches.
func (n *Node) restoreTrainer(loaded *checkpoint.Loaded, step uint64) error {
	state, err := loaded.ReadAll(trainerFile)
	if err != nil {
		return err
	}
	if e := n.worker.external; e != nil {
		e.saved.Step, e.saved.Data = step, state
		return nil
	}
	return n.worker.trainer.Restore(state)
}

// vectors reads the model and the other vectors of the core. Vectors of another length than the
// model's belong to nothing the core could use.
func (n *Node) vectors(loaded *checkpoint.Loaded) (map[string][]float32, error) {
	vectors := map[string][]float32{}
	err := loaded.Read(modelFile, func(r io.Reader, size int64) error {
		tensors, _, err := checkpoint.ReadTensors(r, size)
		if err != nil {
			return err
		}
		buffer, err := checkpoint.Fill(tensors, n.model.Layout)
		if err != nil {
			return err
		}
		vectors[estimateVector] = n.model.Read(buffer, nil)
		if n.worker.external != nil {
			n.worker.external.saved.Kept = n.model.Kept(buffer)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return vectors, loaded.Read(vectorsFile, func(r io.Reader, size int64) error {
		tensors, _, err := checkpoint.ReadTensors(r, size)
		for _, t := range tensors {
			if len(t.Values) != n.model.Params {
				return fmt.Errorf("%s has %d values, the model has %d", t.Name, len(t.Values), n.model.Params)
			}
			vectors[t.Name] = t.Values
		}
		return err
	})
}

// diskHint tells what to do about a checkpoint that could not be written.
func diskHint(text string) string {
	if strings.Contains(text, "no space left") {
		return "training goes on; free some space or set checkpoint.dir"
	}
	return "training goes on; look at checkpoint.dir"
}
