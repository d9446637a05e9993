package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// openModel takes the model from the task, or else from the newest checkpoint or the first trainer that attaches.
func (n *Node) openModel() error {
	if n.config.Worker.Kind != config.KindBuiltin {
		if n.config.Train.Estimator.Kind == train.Spider {
			return errors.New("train.estimator.kind spider needs a built-in model, because a training script " +
				"computes its own gradients: remove train.estimator")
		}
		if err := n.openExternal(); err != nil {
			return err
		}
		return n.openInitial()
	}
	if err := n.openTask(); err != nil {
		return err
	}
	source := fmt.Sprintf("%s, %s", n.task.Spec.Dataset, n.task.Spec.Model)
	n.model = model.New(n.task.Tensors(), n.task.Initial(n.config.Train.Seed), source)
	if err := n.openInitial(); err != nil {
		return err
	}
	return n.openWorker()
}

// openInitial replaces the initial parameters by those of a file.
func (n *Node) openInitial() error {
	path := string(n.config.Train.Initial)
	if path == "" {
		return nil
	}
	tensors, _, err := checkpoint.ReadModel(path)
	if err != nil {
		return configError{fmt.Errorf("train.initial: %w", err)}
	}
	buffer, err := checkpoint.Fill(tensors, n.model.Layout)
	if err != nil {
		return configError{fmt.Errorf("train.initial: %s: %w", path, err)}
	}
	n.model.Initial, n.model.Common = n.model.Read(buffer, nil), true
	if n.worker == nil || n.worker.external == nil {
		return nil
	}
	kept := n.model.Kept(buffer)
	if !n.model.Resumed { // what a checkpoint has is what counts
		n.model.HashFrozen(kept)
	}
	return n.worker.external.SetKept(kept)
}

// openExternal opens the door for trainers and starts the script, if this agent has one.
func (n *Node) openExternal() error {
	c := n.config.Worker
	socket, err := filepath.Abs(n.config.SocketPath())
	if err != nil {
		return fmt.Errorf("worker.socket: %w", err)
	}
	door, err := remote.Open(remote.Config{
		Socket: socket, Memory: string(c.Memory), Run: n.config.Run, Peer: string(n.ID()), Name: n.config.Name,
		Seed: n.config.Train.Seed, Log: n.figures.Record, Say: n.options.Say,
	})
	if err != nil {
		return socketError(err)
	}
	e := &external{
		door: door, overlap: c.Overlap, say: n.options.Say, cancel: n.options.Cancel,
		stateRequests: make(chan chan trainerState, 1), done: make(chan struct{}),
	}
	e.place.Store(&remote.Place{})
	n.worker = newWorker(nil, nil)
	n.worker.external = e
	if c.Kind == config.KindExec {
		e.script = script.Start(c, socket, door, n.options.Say)
	} else {
		n.options.Say("trainer    attaches at %s", socket)
	}
	return n.declared(e)
}

// socketError marks err as an ErrConfig unless it is an I/O error or the socket is in use.
func socketError(err error) error {
	var file *fs.PathError
	err = fmt.Errorf("worker.socket: %w", err)
	if errors.As(err, &file) || errors.Is(err, remote.ErrInUse) {
		return err
	}
	return configError{err}
}

// declared learns the model of an external trainer.
func (n *Node) declared(e *external) error {
	saved, err := n.savedManifest()
	if e.script != nil {
		e.script.SetResumed(saved != nil)
	}
	if err != nil {
		return err
	}
	if saved != nil {
		n.model = &model.Model{Layout: tensor.NewLayout(saved.Tensors), Frozen: saved.Frozen, Resumed: true}
		n.model.Source = "the model of the last checkpoint"
		n.model.Initial = make([]float32, n.model.Params) // it has better ones
		e.door.Want(saved.Tensors)
		return nil
	}
	if e.script != nil {
		n.options.Say("trainer    %s; the mesh opens when it has told its model", e.script)
	}
	select {
	case t := <-e.door.Trainers():
		initial, err := t.Initial()
		if err != nil {
			return fmt.Errorf("initial parameters: %w", err)
		}
		e.attach(t)
		e.door.Want(t.Model().Specs)
		n.model = &model.Model{Layout: t.Model(), Initial: initial, Source: t.String()}
		n.model.HashFrozen(e.saved.Kept)
		return nil
	case end := <-e.script.Exited():
		if end.Err == nil {
			end.Err = fmt.Errorf("%w: %s ended without joining: call starling.wrap in it (docs/PYTORCH.md), or attach "+
				"as docs/TRAINER.md says", ErrTrainer, e.script)
		}
		return end.Err
	case <-n.options.Cancel:
		return context.Canceled
	}
}

// savedManifest returns the manifest of the newest checkpoint of a script's model, or nil. It lets the peer join the
// mesh before its trainer attaches.
func (n *Node) savedManifest() (*checkpoint.Manifest, error) {
	if n.store == nil || n.options.Fresh {
		return nil, nil
	}
	loaded, _, err := n.store.Latest(checkpoint.Wanted{Run: n.config.Run, Peer: string(n.ID())})
	if err != nil || loaded == nil || loaded.Manifest.Tensors == nil {
		return nil, err
	}
	return &loaded.Manifest, tensor.Check(loaded.Manifest.Tensors)
}

// pool returns the size of the data that train.share divides.
func (n *Node) pool() consensus.Pool {
	if n.task == nil {
		return consensus.Pool{Samples: n.config.Data.Samples, Batch: n.config.Data.Batch}
	}
	return consensus.Pool{Samples: n.task.Train().Len(), Batch: n.task.Spec.Batch}
}

// place tells the trainer's side where the peer stands as a block begins.
func (l *loop) place(share consensus.Share) {
	if e := l.worker.external; e != nil {
		e.place.Store(&remote.Place{Step: l.machine.Steps(), Round: l.machine.Round(), Data: l.scriptData(share)})
	}
}

// scriptData returns a script's part of the pooled data: the machine's assignment if there is one, or else a slice
// chosen by data.index or by the peer's rank among the members.
func (n *Node) scriptData(share consensus.Share) *remote.Data {
	const parts = 1024 // granularity of fractional shares
	if share.Of > 0 {
		return &remote.Data{Shards: share.Shards, Of: share.Of, Batch: share.Batch, Pass: share.Pass, Skip: share.Skip}
	}
	if share.Batch > 0 {
		from := min(int(share.From*parts), parts-1)
		d := &remote.Data{Shards: []int{from}, Of: parts, Batch: share.Batch}
		for s := from + 1; s < int((share.From+share.Size)*parts); s++ {
			d.Shards = append(d.Shards, s)
		}
		return d
	}
	if parts := len(n.config.Data.Partitions); parts > 0 {
		return &remote.Data{Shards: []int{n.config.Data.Index}, Of: parts, Batch: 1}
	}
	list := slices.Sorted(slices.Values(n.members.List()))
	return &remote.Data{Shards: []int{slices.Index(list, n.ID())}, Of: len(list), Batch: 1}
}

// stalled tells when a trainer does not come to the end of its step.
func (l *loop) stalled() {
	e := l.worker.external
	if e == nil {
		return
	}
	if text := e.CheckStall(l.config.Worker.Timeout.Std()); text != "" && l.meter.Warn(l.now(), "W104", text) {
		l.options.Say("trainer    %s", text)
	}
}

// RunScript runs and supervises worker.command for an agent in another process, until the script exits.
func RunScript(ctx context.Context, c *Config, say func(format string, args ...any)) error {
	socket, err := filepath.Abs(c.SocketPath())
	if err != nil {
		return err
	}
	say("trainer    joins the agent at %s", socket)
	s := script.Start(c.Worker, socket, nil, say)
	s.SetResumed(false)
	select {
	case end := <-s.Exited():
		return end.Err
	case <-ctx.Done():
		s.Stop(false, nil)
		return ctx.Err()
	}
}

// AgentRuns reports whether Open failed because another agent uses the same identity, checkpoints or socket.
func AgentRuns(err error) bool {
	return errors.Is(err, remote.ErrInUse) || errors.Is(err, checkpoint.ErrLocked)
}

// ErrTrainer is wrapped by the error of Open or Run when the training script cannot be kept running.
var ErrTrainer = script.ErrFailed
