package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/cores"
	"github.com/starling-ml/starling/internal/hint"
	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/train/task"
	"github.com/starling-ml/starling/wire"
)

// Options holds the parameters of Open that do not belong in a configuration file. The zero value is valid.
type Options struct {
	// Model, if set, is trained in place of the built-in model of train.task.
	Model *Model
	// Version and Revision identify the program in handshakes, metrics and logs.
	Version, Revision string
	// Fresh archives existing checkpoints instead of resuming. It is not a configuration key, because it would then
	// discard progress on every start.
	Fresh bool
	// ConfigHash identifies the configuration in the event log.
	ConfigHash string
	// Say prints one line of console output. It may be called concurrently. If nil, nothing is printed.
	Say func(format string, args ...any)
	// Command returns the command line that runs a subcommand, such as status, with this agent's configuration.
	// Messages suggest such commands. If nil, they have no flags.
	Command func(subcommand ...string) string
	// Log receives diagnostics. If nil, they are discarded.
	Log *zap.Logger
	// Tape is called, if set, with every event before the state machine handles it, which allows a replay on a
	// lifecycle.Machine.
	Tape func(now consensus.Time, ev consensus.Event)
	// Watch is called, if set, with every effect of the state machine. It runs on the event loop and must not block.
	Watch func(now consensus.Time, effect consensus.Effect, took consensus.Duration)
	// Adversary constructs the adversary for Node.Attack. If nil, Attack fails.
	Adversary func(kind string, self consensus.Peer, seed uint64) (Adversary, error)
	// Cancel aborts Open, when closed, while it reads files or waits for a training script or for other sites.
	Cancel <-chan struct{}
	// PeerTimeout, unless 0, makes Open fail with ErrNoPeer if it waits that long for another site without meeting one.
	PeerTimeout time.Duration
	// Minimal disables libp2p's connection management, to run many nodes in one process.
	Minimal bool
	// InPlace leaves the only copy of the parameters in a training script, if the recipe is trickle. Estimate.Params
	// and Result.Params are then nil; read the model from a checkpoint.
	InPlace bool
	// BeforeScript is called, if set, before each start of worker.command, on another goroutine.
	BeforeScript func()
	// Hold, if set, keeps the last checkpoint in memory when the disk has no room for it.
	Hold checkpoint.Holder
	// Gate is for starling run, whose command may train several models and so outlast the node.
	Gate *sequence.Gate
}

// Node is an open peer. It listens from Open on, and trains during Run.
type Node struct {
	config  *Config
	options Options
	origin  time.Time // when the agent's time is 0

	identity
	network
	training
	speaking
	sharing
	observers

	machine *lifecycle.Machine
	store   *checkpoint.Store // nil if checkpoints are disabled
	memory  memoryBudget

	estimate  atomic.Pointer[Estimate]
	adversary atomic.Pointer[Adversary]
	paused    atomic.Pointer[chan struct{}] // closed by Resume; nil unless paused
	used      atomic.Bool                   // Run or Close was called

	// Tests replace these.
	closeMesh   func(*gossip.Mesh) error
	meshTimeout time.Duration
}

// Estimate is a node's current model and progress. Params must not be modified.
type Estimate struct {
	Round  uint64    `json:"round"`
	Steps  uint64    `json:"steps"`
	Params []float32 `json:"-"`
	// Position is the run's clock, with train.goal sooner.
	Position float64 `json:"position,omitempty"`
}

// Open loads the data and the newest checkpoint and starts listening. The configuration must come from Load or have
// passed Config.Validate. The caller must then call either Run or Close.
//
// With a training script, Open waits until the script has declared its model, unless there is a checkpoint and
// train.min_peers is at most 1 and the script declares no samples. With a table and no checkpoint, it waits until the
// sites have agreed on a schema.
func Open(c *Config, o Options) (*Node, error) {
	if c == nil {
		return nil, errors.New("open node: no configuration: pass one from config.Load or config.Default")
	}
	if o.Command == nil {
		o.Command = hint.Command
	}
	if o.Say == nil {
		o.Say = func(string, ...any) {}
	}
	o.Log = cmp.Or(o.Log, zap.NewNop())
	n := &Node{config: c, options: o, closeMesh: (*gossip.Mesh).Close, meshTimeout: closeTimeout}
	steps := []func() error{
		n.openIdentity, n.openClock, n.openStore, n.openTraining, n.selectRecipe, n.awaitStart, n.openInitial,
		n.checkSpace, n.openMesh, n.serveBuffers, n.openMachine, n.openObservers,
	}
	for _, open := range steps {
		err := open()
		select {
		case <-o.Cancel:
			err = cmp.Or(err, context.Canceled)
		default:
		}
		if err != nil {
			n.Close()
			return nil, err
		}
	}
	return n, nil
}

// openClock sets the origin of the agent's time.
func (n *Node) openClock() error {
	n.origin = time.Now()
	if t := n.config.Testnet; t != nil && t.StartAt != "" {
		if err := n.setOrigin(t.StartAt); err != nil {
			return fmt.Errorf("testnet.start_at: %w", err)
		}
	}
	return nil
}

func (n *Node) openMachine() error {
	c, err := n.machineConfig()
	if err != nil {
		return err
	}
	if n.machine, err = n.resume(c); err != nil {
		return err
	}
	n.model.Initial = nil
	n.storeEstimate()
	return n.updateLinks()
}

// machineConfig rewires the mesh for the current members and returns the machine's configuration.
func (n *Node) machineConfig() (lifecycle.Config, error) {
	rewired, err := n.rewire()
	stop := n.config.Train.Stop
	c := lifecycle.Config{
		Config: consensus.Config{
			Self: n.ID(), Epoch: rewired.Epoch, Members: rewired.Members, Graph: rewired.Graph,
			Slow: rewired.Slow, Params: n.model.Initial,
			Options: n.config.Train.Options(), Seed: n.config.Train.Seed,
			Pool: n.pool(),
			// Testnet peers start together, so only one that opens late needs a state transfer.
			Join:        n.config.Testnet == nil || time.Now().After(n.origin),
			SerialCodec: n.model.Large(), Split: cores.Split, Recycle: n.recycle,
			Founding: n.founding(),
		},
		Limits:  lifecycle.Limits{Steps: uint64(max(stop.Steps, 0)), Time: consensus.Time(stop.Time.Core())},
		Tensors: n.model.Averaged(), OwnInitial: n.model.InitialHash == wire.Hash{}, Large: n.model.Large(),
		Body: n.model.Body(), Clock: n.clocked(), MinPeers: n.config.Train.MinPeers, Lineage: n.newLineage(),
		Overlap: n.config.Worker.Overlap,
		Buffers: n.external != nil && n.external.MayHaveBuffers(),
	}
	if n.weight > 0 {
		c.Samples = consensus.Samples{n.ID(): n.weight}
	}
	if n.model.InPlace {
		c.InPlace = n.model.Params
	}
	if n.store != nil {
		c.SaveEvery = n.config.Checkpoint.Every.Core()
	}
	return c, err
}

// recycle returns the memory of an estimate to the mesh, unless a tape or an adversary may have kept it.
func (n *Node) recycle(e consensus.Estimate) {
	if n.options.Tape == nil && n.adversary.Load() == nil {
		n.mesh.RecycleEstimate(e)
	}
}

// Close releases the resources of a node on which Run was not called.
func (n *Node) Close() {
	n.used.Store(true)
	n.hub.Close()
	if n.mesh != nil {
		if err := n.inBackground("the network", n.meshTimeout, n.mesh.Close)(); err != nil {
			n.options.Say("close the network: %v", err)
		}
	}
	n.closeObserversInTime()
	if n.external != nil {
		if err := n.external.Close(nil, ""); err != nil {
			n.options.Say("close the trainer: %v", err)
		}
	}
	if n.store != nil {
		if err := n.store.Close(); err != nil {
			n.options.Say("close the checkpoints: %v", err)
		}
	}
	n.closeSpeaker()
	n.closeIdentity()
}

// ID returns the node's peer ID.
func (n *Node) ID() consensus.Peer { return n.key.Peer() }

// Addrs returns the multiaddrs at which other peers can dial the node, ending in /p2p/ID.
func (n *Node) Addrs() []string { return n.mesh.Addrs() }

// HTTP returns the address of the node's HTTP server, or "".
func (n *Node) HTTP() string {
	if n.server == nil {
		return ""
	}
	return n.server.Addr()
}

// Task returns the built-in task, or nil if the node trains another model.
func (n *Node) Task() *task.Task { return n.task }

// Estimate returns the current estimate. It is safe for concurrent use.
func (n *Node) Estimate() Estimate { return *n.estimate.Load() }

// State returns the data that starling status prints. It is safe for concurrent use.
func (n *Node) State() observe.State {
	s := n.meter.State(n.now())
	n.addMeshState(&s)
	s.Scores = n.Scores()
	return s
}

// Traffic returns the bytes sent and received so far.
func (n *Node) Traffic() (sent, received int64) {
	s := n.mesh.Stats()
	return s.SentFrame + s.SentControl, s.ReceivedFrame + s.ReceivedControl
}

// now returns the time since the origin.
func (n *Node) now() consensus.Time { return consensus.Time(max(0, time.Since(n.origin))) }
