package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/sites"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/data"
	"github.com/starling-ml/starling/train/pace"
	"github.com/starling-ml/starling/train/task"
)

// training holds the model and what trains it. Exactly one of local and external is set.
type training struct {
	model    *model.Model
	worker   *worker.Worker
	local    *worker.Local
	external *worker.External
	clock    *pace.Clock // nil if steps run at full speed
	weight   uint64      // in the average; 0 unless the run weighs its peers

	// These are set only for a built-in model.
	task    *task.Task
	honest  train.Trainer // trains on the unaltered data; see Attack
	samples int           // of this peer

	// These are set only for a site: a peer with a table of its own.
	scores         *sites.Board
	withholdsScore bool     // also from summaries and details
	doubts         []string // about the tables of the sites that began the run
	finalScores    atomic.Pointer[observe.Scores]
}

// openTraining sets up the model and its worker.
func (n *Node) openTraining() error {
	n.openSums()
	switch {
	case n.config.Worker.Kind == config.KindBuiltin && n.options.Model == nil:
		return n.openBuiltin()
	case n.config.Train.Estimator.Kind == train.Spider:
		return errors.New("train.estimator.kind spider needs a built-in model, because other trainers " +
			"compute their own gradients: remove train.estimator")
	case n.options.Model != nil:
		return n.openCustom(n.options.Model)
	default:
		return n.openExternal()
	}
}

// openBuiltin trains the model of train.task on this peer's part of the data.
func (n *Node) openBuiltin() error {
	if err := n.openTask(); err != nil {
		return err
	}
	source := fmt.Sprintf("%s, %s", n.task.Spec.Dataset, n.task.Spec.Model)
	n.model = model.New(n.task.Tensors(), n.task.Initial(n.config.Train.Seed), source)
	shard, err := n.shard()
	if err != nil {
		return fmt.Errorf("partition the data: %w", err)
	}
	n.samples = shard.Len()
	if n.honest, err = n.task.Trainer(shard, n.config.Train.Seed, n.stream()); err != nil {
		return err
	}
	return n.openLocal(n.honest)
}

// openLocal creates the worker for a trainer in this process.
func (n *Node) openLocal(trainer train.Trainer) (err error) {
	if err := n.openPace(); err != nil {
		return err
	}
	if n.local, err = worker.NewLocal(trainer, n.clock); err != nil {
		return err
	}
	n.worker = worker.New(n.local)
	return nil
}

// openPace creates the clock of worker.compute, if that sets a step time.
func (n *Node) openPace() error {
	compute := n.config.Worker.Compute
	if compute.Step.IsZero() {
		return nil
	}
	times, err := compute.Pace(0)
	if err == nil {
		n.clock, err = pace.NewClock(times, seed.Stream(n.config.Train.Seed, "pace", n.stream()))
	}
	if err != nil {
		return fmt.Errorf("worker.compute: %w", err)
	}
	return nil
}

func (n *Node) openTask() (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-n.options.Cancel:
			cancel()
		case <-ctx.Done():
		}
	}()
	if n.config.IsSite() {
		return n.openSite(ctx)
	}
	if n.task, err = task.Load(ctx, n.config.Train.Spec()); err != nil {
		return fmt.Errorf("%w: %w", ErrData, err)
	}
	return nil
}

// shard returns this peer's training data. With pooled data that is all of them, of which the machine assigns a part
// to each block.
func (n *Node) shard() (data.Subset, error) {
	root := n.config.Train.Seed
	if n.config.Train.Options().Pooled() {
		return n.task.Pool(root)
	}
	var parts []data.Partition
	for _, p := range n.config.Data.Partitions {
		parts = append(parts, p.Deal())
	}
	if len(parts) == 0 {
		return n.task.Train(), nil
	}
	if i := n.config.Data.Index; i < 0 || i >= len(parts) {
		return data.Subset{}, configError{fmt.Errorf("data.index %d is not among the %d partitions", i, len(parts))}
	}
	shards, err := n.task.Split(parts, root)
	if err != nil {
		return data.Subset{}, err
	}
	return shards[n.config.Data.Index], nil
}

// stream returns the label of this peer's random streams. With partitions it is the peer's name, so that a testnet
// draws the same batches whatever the peer IDs are.
func (n *Node) stream() string {
	if len(n.config.Data.Partitions) > 0 {
		return n.config.Name
	}
	return string(n.key.Peer())
}

// openInitial replaces the initial parameters with those of train.initial, if set.
func (n *Node) openInitial() error {
	path := string(n.config.Train.Initial)
	if path == "" {
		return nil
	}
	index, err := checkpoint.IndexModel(path)
	if err != nil {
		return configError{fmt.Errorf("train.initial: %w", err)}
	}
	if text := index.Fallback(); text != "" {
		notice.Advice.Sayf(n.options.Say, "warning", "train.initial: %s", text)
	}
	read := func(i int, w io.Writer) error { return index.Copy(n.model.Specs[i], w) }
	if err = n.checkInitial(index); err == nil {
		n.model.InitialHash, err = n.model.HashVector(read)
	}
	switch {
	case err != nil:
	case n.external == nil:
		n.model.Initial, err = n.model.Vector(read)
	case !n.model.Resumed: // a checkpoint takes precedence
		err = n.external.SetInitial(index)
	}
	if err != nil {
		return configError{fmt.Errorf("train.initial: %s: %w", path, err)}
	}
	return nil
}

// pool returns the size of the data that train.share divides.
func (n *Node) pool() consensus.Pool {
	if n.task == nil {
		return consensus.Pool{Samples: n.config.Data.Samples, Batch: n.config.Data.Batch}
	}
	return consensus.Pool{Samples: n.task.Train().Len(), Batch: n.task.Spec.Batch}
}
