package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/node/internal/script"
	"github.com/starling-ml/starling/node/internal/worker"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// openExternal listens for a training script. The model is that of the newest checkpoint, or else that of the first
// trainer to attach.
func (n *Node) openExternal() error {
	c := n.config
	socket, err := filepath.Abs(c.SocketPath())
	if err != nil {
		return fmt.Errorf("worker.socket: %w", err)
	}
	if err := n.openPace(); err != nil {
		return err
	}
	if n.hub != nil && n.clock != nil {
		n.hub.Pace = n.clock.Next
	}
	saved, err := n.savedManifest() // it takes a while, during which no trainer may attach unchecked
	if err != nil {
		return err
	}
	trainer, err := n.openSpeaker()
	if err != nil {
		return err
	}
	supervisor := script.Config{Worker: trainer, BeforeStart: n.options.BeforeScript, Gate: n.options.Gate}
	n.external, err = worker.OpenExternal(supervisor, remote.Config{
		Socket: socket, Memory: string(c.Worker.Memory), Run: c.Run, Peer: string(n.ID()), Name: c.Name,
		Seed: c.Train.Seed, Log: n.scriptMetrics.Record, Say: n.options.Say,
		Spool:   cmp.Or(string(c.Checkpoint.Dir), os.TempDir()),
		InPlace: n.decideInPlace(), Clocked: n.clocked(), Sharing: n.clocked() && n.config.Train.Batches.MayShare(),
		Sums: n.scriptSums(), SkipsTurns: n.hub != nil && c.Train.Stop.Steps == 0,
	}, n.store.Spool(), n.options.Cancel)
	if err != nil {
		return socketError(err)
	}
	n.external.SetPace(n.clock, func() uint64 { return n.hub.Totals().Steps })
	n.worker = worker.New(n.external)
	if saved == nil {
		n.model, err = n.external.AwaitModel()
		return err
	}
	layout := tensor.NewLayout(saved.Tensors)
	n.model = &model.Model{
		Layout: layout, Frozen: saved.Frozen, Identity: saved.Identity, Resumed: true,
		Source: "the model of the last checkpoint",
	}
	n.external.ExpectModel(n.model)
	// With min_peers the others count every member as ready. The samples may have changed, and the handshake needs them.
	// In a testnet, the neighbours must not wait for a script that is loading.
	if c.Train.MinPeers > 1 || saved.Samples > 0 || c.Testnet != nil {
		return n.external.AwaitTrainer()
	}
	return nil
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

// savedManifest returns the manifest of the newest checkpoint of a script's model, or nil. Without train.min_peers, it
// lets the peer join the mesh before its trainer attaches.
func (n *Node) savedManifest() (*checkpoint.Manifest, error) {
	if n.store == nil || n.options.Fresh {
		return nil, nil
	}
	loaded, err := n.newestCheckpoint()
	if err != nil || loaded == nil {
		return nil, err
	}
	m := &loaded.Manifest
	if m.Tensors == nil {
		return nil, foreignError{fmt.Errorf("%s holds a built-in model, which a script cannot continue. To move it "+
			"aside and train your script, run this once:\n  %s", n.config.Checkpoint.Dir, n.options.Command("up", "--fresh"))}
	}
	return m, errors.Join(tensor.Check(m.Tensors), m.Validate(m.Tensors))
}

// checkInitial returns an error unless a file holds the model. It may also hold the base, with the script's values.
func (n *Node) checkInitial(file *checkpoint.Index) error {
	specs := slices.Clone(n.model.Specs)
	for _, b := range n.model.Undeclared(n.model.Specs) {
		s, ok := file.Spec(b.Name)
		if !ok {
			continue
		}
		s.Policy = tensor.Frozen
		hashes, err := model.HashFrozen([]tensor.Spec{s}, func(_ int, w io.Writer) error { return file.Copy(s, w) })
		if err != nil {
			return err
		}
		if hashes[b.Name] != b.Hash {
			return fmt.Errorf("%q differs from the script's frozen base: load the file in the script", b.Name)
		}
		specs = append(specs, s)
	}
	return file.Check(specs)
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
		if n.config.Data.Partitions[0].Partition == "all" {
			return &remote.Data{Shards: []int{0}, Of: 1, Batch: 1}
		}
		return &remote.Data{Shards: []int{n.config.Data.Index}, Of: parts, Batch: 1}
	}
	list := slices.Sorted(slices.Values(n.members.List()))
	return &remote.Data{Shards: []int{slices.Index(list, n.ID())}, Of: len(list), Batch: 1}
}

// RunScript runs and supervises worker.command for an agent in another process, until the script exits.
func RunScript(ctx context.Context, c *Config, say func(format string, args ...any)) error {
	socket, err := filepath.Abs(c.SocketPath())
	if err != nil {
		return err
	}
	say("trainer    joins the agent at %s", socket)
	savedSteps := func() int { return newestSteps(string(c.Checkpoint.Dir)) }
	s := script.Start(script.Config{Worker: c.Worker, SavedSteps: savedSteps}, socket, nil, say)
	s.SetResumed(false)
	select {
	case end := <-s.Exited():
		return end.Err
	case <-ctx.Done():
		s.Stop(false, nil)
		return ctx.Err()
	}
}

// newestSteps returns the steps of the newest checkpoint in a store, or 0. It reads only the names.
func newestSteps(dir string) (newest int) {
	entries, _ := os.ReadDir(dir) // the agent may keep no checkpoints
	for _, entry := range entries {
		var steps int
		if _, err := fmt.Sscanf(entry.Name(), "ckpt-%d", &steps); err == nil {
			newest = max(newest, steps)
		}
	}
	return newest
}
