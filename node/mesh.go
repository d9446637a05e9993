package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/members"
	"github.com/starling-ml/starling/topology"
	"github.com/starling-ml/starling/wire"
)

// network holds the mesh and this peer's place in it.
type network struct {
	mesh        *gossip.Mesh
	members     *members.View
	neighbours  []consensus.Peer // in the current graph
	spectralGap func() float64   // of the current graph; takes cubic time in the members, so only a scrape calls it

	sharedNeighbours atomic.Pointer[[]consensus.Peer] // neighbours, for other goroutines
}

func (n *Node) openMesh() error {
	c := n.config
	n.members = members.New(n.ID(), c.Topology.Members, c.Topology.ForgetAfter.Std())
	n.members.SetName(n.ID(), c.Name) // a resumed peer prints it before the mesh has listed the members
	if !slices.Contains(n.members.List(), n.ID()) {
		return configError{fmt.Errorf("topology.members does not list this peer, %s: add it", n.ID())}
	}
	mesh, err := n.meshConfig()
	if err != nil {
		return err
	}
	n.runKeyID = mesh.Access.Key.Fingerprint()
	mesh.Hello.Signature, mesh.Hello.Initial = n.model.Signature(), n.model.InitialHash
	mesh.Hello.Recipe, mesh.Hello.Habits = n.requiredSettings(), n.advisorySettings()
	mesh.Fragments, mesh.ReuseSent = n.recipeOptions().Fragmented(), n.model.InPlace
	if n.scores != nil {
		mesh.Sites = n.scores.Answer
	}
	if n.speaker != nil {
		mesh.Sites = n.speaker.Answer
	}
	if n.mesh, err = gossip.Open(mesh); err == nil && n.hub != nil {
		n.mesh.ServeSums(n.hub.Serve)
	}
	return explainListen(err)
}

// meshConfig returns the settings of the mesh that do not depend on the model.
func (n *Node) meshConfig() (gossip.Config, error) {
	c := n.config
	access, err := loadAccess(c.Access)
	if err != nil {
		return gossip.Config{}, configError{err}
	}
	mesh := gossip.Config{
		Key: n.key, Access: access, Listen: c.Network.Listen, Announce: c.Network.Announce, Peers: c.Network.Peers,
		MDNS: c.Network.Discovery.MDNS, NoRelay: !c.Network.Relay, RelayLimit: float64(c.Network.RelayLimit),
		Upload: float64(cmp.Or(c.Network.Upload, c.Network.UploadLimit)), Download: float64(c.Network.DownloadLimit),
		Minimal: n.options.Minimal, Timing: meshTiming(c), Log: n.options.Log,
		Hello:   wire.Hello{Software: n.options.Version, Name: c.Name, RunName: c.Run},
		Members: len(c.Topology.Members), Degree: n.maxDegree(),
	}
	// A testnet configures every neighbour's address, so it needs no membership gossip.
	mesh.Fixed = c.Testnet != nil && len(c.Topology.Members) > 0
	if c.Testnet == nil {
		mesh.AddressBook = c.AddressBookPath()
	}
	return mesh, nil
}

// explainListen adds advice to the error for a port that is in use.
func explainListen(err error) error {
	if errors.Is(err, gossip.ErrInUse) {
		return fmt.Errorf("%w, as in --listen /ip4/0.0.0.0/tcp/0; does another agent run here?", err)
	}
	return err
}

// meshTiming shortens the heartbeat interval to fit network.dead_after.
func meshTiming(c *Config) gossip.Timing {
	t := gossip.DefaultTiming()
	if dead := c.Network.DeadAfter.Std(); dead > 0 {
		t.DeadAfter = dead
		t.Heartbeat = min(t.Heartbeat, dead/5)
	}
	return t
}

// maxDegree returns the largest number of neighbours to expect, or 0 if unknown.
func (n *Node) maxDegree() int {
	const denseDegree = 256
	count := len(n.config.Topology.Members)
	if count < 2 {
		switch n.config.Topology.Graph {
		case "full", "star":
			return denseDegree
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
	g = n.members.Reroute(g)
	n.spectralGap = sync.OnceValue(func() float64 { return topology.Inspect(g).SpectralGap })
	n.neighbours = n.members.Neighbours(g)
	n.sharedNeighbours.Store(new(n.neighbours))
	n.checkMemory()
	if err := n.updateLinks(); err != nil {
		return consensus.Rewired{}, err
	}
	rewired := consensus.Rewired{Epoch: n.members.Epoch(), Members: n.members.List(), Graph: g}
	for _, id := range n.config.Topology.Slow {
		rewired.Slow = append(rewired.Slow, consensus.Peer(id))
	}
	return rewired, nil
}

// updateLinks sets the mesh's neighbours. A peer has none before it has the run's state, and after it has ended.
func (n *Node) updateLinks() error {
	neighbours := n.neighbours
	if m := n.machine; m == nil || m.AwaitsState() || m.Phase() == lifecycle.Ended {
		neighbours = nil
	}
	if err := n.mesh.SetNeighbours(n.members.Epoch(), neighbours); err != nil {
		return fmt.Errorf("topology.members: %w", err)
	}
	return nil
}

func (n *Node) wireFormat() wire.Format { return wire.Format{Params: n.model.Params} }
