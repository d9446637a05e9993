package node

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/retention"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/wire"
)

func (n *Node) openMesh() (err error) {
	c := n.config
	n.members = members.New(n.ID(), c.Topology.Members, c.Topology.ForgetAfter.Std())
	if !slices.Contains(n.members.List(), n.ID()) {
		return configError{fmt.Errorf("topology.members does not list this peer, %s: add it", n.ID())}
	}
	access, err := loadAccess(c.Access)
	if err != nil {
		return configError{err}
	}
	n.runKeyID = access.Key.Fingerprint()
	config := gossip.Config{
		Key: n.key, Access: access, Listen: c.Network.Listen, Announce: c.Network.Announce, Peers: c.Network.Peers,
		MDNS: c.Network.Discovery.MDNS, Upload: float64(c.Network.UploadLimit), Download: float64(c.Network.DownloadLimit),
		Minimal: n.options.Minimal, Timing: meshTiming(c), Log: n.options.Log,
		Hello: wire.Hello{
			Software: n.options.Version, Name: c.Name, RunName: c.Run, Signature: n.model.Signature(),
			Initial: n.model.InitialHash(), Recipe: n.requiredSettings(), Habits: n.advisorySettings(),
		},
	}
	config.Members = len(n.config.Topology.Members)
	config.Degree = n.maxDegree()
	// A testnet configures every neighbour's address, so it needs no membership gossip.
	config.Fixed = c.Testnet != nil && len(c.Topology.Members) > 0
	if n.mesh, err = gossip.Open(config); errors.Is(err, gossip.ErrInUse) {
		return fmt.Errorf("%w, as in --listen /ip4/0.0.0.0/tcp/0; does another agent run here?", err)
	}
	return err
}

// maxDegree returns the largest number of neighbours to expect, or 0 if unknown.
func (n *Node) maxDegree() int {
	const anyNumber = 256
	count := len(n.config.Topology.Members)
	if count < 2 {
		switch n.config.Topology.Graph {
		case "full", "star":
			return anyNumber
		}
		return 0
	}
	g, err := n.config.Topology.Build(count, n.config.Train.Schedule)
	if err != nil {
		return 0 // rewire reports the error
	}
	most := 0
	for v := range count {
		most = max(most, g.Degree(v))
	}
	return most
}

func (n *Node) openMachine() error {
	// Testnet peers start together, so only one that opens late needs a state transfer.
	n.joining = n.config.Testnet == nil || time.Now().After(n.origin)
	config, err := n.machineConfig()
	if err != nil {
		return err
	}
	n.retention = retention.New(n.model.Layout, n.recipeOptions())
	if n.machine, err = n.resume(config); err != nil {
		return err
	}
	n.storeEstimate()
	return n.updateLinks()
}

// machineConfig rewires the mesh for the current members and returns the machine's configuration.
func (n *Node) machineConfig() (consensus.Config, error) {
	rewired, err := n.rewire()
	config := consensus.Config{
		Self: n.ID(), Epoch: rewired.Epoch, Members: rewired.Members, Graph: rewired.Graph,
		Slow: rewired.Slow, Params: n.model.Initial,
		Options: n.config.Train.Options(), Seed: n.config.Train.Seed,
		Pool: n.pool(),
		Join: n.joining,
	}
	if n.store != nil {
		config.SaveEvery = n.config.Checkpoint.Every.Core()
	}
	return config, err
}

// rewire builds the graph over the current members and updates the links.
func (n *Node) rewire() (consensus.Rewired, error) {
	var g *topology.Graph
	var err error
	count := len(n.members.List())
	if count == 1 {
		g = topology.New(1)
	} else if g, err = n.config.Topology.Build(count, n.config.Train.Schedule); err != nil {
		return consensus.Rewired{}, fmt.Errorf("topology of %d members: %w", count, err)
	}
	n.spectralGap = topology.Inspect(g).SpectralGap
	n.neighbours = n.members.Neighbours(g)
	if err := n.updateLinks(); err != nil {
		return consensus.Rewired{}, err
	}
	rewired := consensus.Rewired{Epoch: n.members.Epoch(), Members: n.members.List(), Graph: g}
	for _, id := range n.config.Topology.Slow {
		rewired.Slow = append(rewired.Slow, consensus.Peer(id))
	}
	return rewired, nil
}

// updateLinks sets the mesh's neighbours. A joining peer has none.
func (n *Node) updateLinks() error {
	neighbours := n.neighbours
	if n.joining {
		neighbours = nil
	}
	if err := n.mesh.SetNeighbours(n.members.Epoch(), neighbours); err != nil {
		return fmt.Errorf("topology.members: %w", err)
	}
	return nil
}

func (n *Node) openObservers() (err error) {
	c := n.config
	source := observe.Source{Run: c.Run, Peer: string(n.ID()), Name: c.Name, Start: n.origin}
	n.metrics = observe.NewMetrics(observe.BuildInfo{Version: n.options.Version, Revision: n.options.Revision})
	config := observe.MeterConfig{Source: source, Metrics: n.metrics}
	if c.Observe.Events.File != "" {
		if n.log, err = n.openLog(source); err != nil {
			return err
		}
		n.metrics.SetDropped("events", n.log.Dropped)
		config.Sink = n.log
	}
	n.meter = observe.NewMeter(config)
	n.metrics.SetRun(observe.RunInfo{
		Run: c.Run, Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph),
		ModelHash: n.model.Signature().Hash().Short(),
	})
	return n.openServer()
}

func (n *Node) openLog(source observe.Source) (*observe.Log, error) {
	events := n.config.Observe.Events
	level, err := observe.ParseLevel(events.Level)
	if err != nil {
		return nil, err
	}
	return observe.OpenLog(observe.LogConfig{
		Source: source, Level: level, Path: string(events.File),
		RotateBytes: int64(events.Rotate), Keep: events.Keep,
		Told: func(err error) {
			if err != nil {
				n.options.Say("events     are lost: %v; training goes on; free some space or set observe.events.file", err)
				return
			}
			n.options.Say("events     written to %s: it works again", events.File)
		},
	})
}

// Reasons for /readyz to fail. A peer without neighbours is ready.
var (
	errStarting = errors.New("starting")
	errJoining  = errors.New("joining: looking for the state of the run")
	errEnding   = errors.New("ending")
)

func (n *Node) openServer() (err error) {
	n.ready.Store(&errStarting)
	if n.config.Observe.HTTP == "" {
		return nil
	}
	n.server, err = observe.Listen(observe.ServerConfig{
		Addr: n.config.Observe.HTTP, PasswordFile: string(n.config.Observe.PasswordFile),
		Hosts: n.config.Observe.Hosts, Gatherer: n.metrics.Registry(), State: n.State,
		Ready: func() error { return *n.ready.Load() }, Log: n.options.Log,
	})
	var taken *net.OpError
	if errors.As(err, &taken) {
		return fmt.Errorf("%w; choose another port, or --http \"\" for none", err)
	}
	if err != nil {
		return configError{err}
	}
	if t := n.config.Testnet; t != nil && t.Control {
		n.handleControl()
	}
	n.server.Start()
	return nil
}

// Close releases the resources of a node on which Run was not called.
func (n *Node) Close() {
	if n.mesh != nil {
		if err := n.mesh.Close(); err != nil {
			n.options.Say("close the network: %v", err)
		}
	}
	n.closeObservers()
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
	n.closeIdentity()
}

// httpCloseTimeout bounds the wait for requests in progress at shutdown.
const httpCloseTimeout = time.Second

// meshTiming shortens the heartbeat interval to fit network.dead_after.
func meshTiming(c *Config) gossip.Timing {
	t := gossip.DefaultTiming()
	if dead := c.Network.DeadAfter.Std(); dead > 0 {
		t.DeadAfter = dead
		t.Heartbeat = min(t.Heartbeat, dead/5)
	}
	return t
}

func (n *Node) wireFormat() wire.Format { return wire.Format{Params: n.model.Params} }

// network holds the mesh and this peer's place in it.
type network struct {
	mesh        *gossip.Mesh
	members     *members.View
	joining     bool             // fetching the run's state: no links and no training
	neighbours  []consensus.Peer // in the current graph
	spectralGap float64          // of the current graph
}

// observers holds the outputs through which a node is monitored.
type observers struct {
	meter         *observe.Meter
	metrics       *observe.Metrics
	log           *observe.Log          // nil if disabled
	server        *observe.Server       // nil if disabled
	ready         atomic.Pointer[error] // the answer of /readyz
	counters      counters
	scriptMetrics report.ScriptMetrics
}
