package sim

import (
	"fmt"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/topology"
)

// boot creates and starts a peer's machine. After time zero, a peer without a checkpoint joins the run.
func (n *Network) boot(p *peer, connected []consensus.Peer) error {
	p.streams = map[stream]consensus.Time{}
	p.wake = consensus.Never
	v := n.views[p.detectedSide]
	config := consensus.Config{
		Self:      p.Name,
		Epoch:     v.epoch,
		Members:   v.members,
		Graph:     v.graph,
		Slow:      v.slow,
		Roster:    v.roster,
		Params:    n.config.Params,
		Samples:   n.config.Samples,
		InPlace:   n.config.DryParams,
		Options:   n.config.Options,
		Seed:      n.config.Seed,
		Pool:      n.config.Pool,
		Connected: connected,
		Join:      len(p.saved) == 0 && n.now > 0,
		SaveEvery: n.config.SaveEvery,
	}
	c, lineage := n.config, seed.Derive(n.config.Seed, "lineage")
	if p.Params != nil {
		config.Params, config.Connected, config.Join = p.Params, nil, len(p.saved) == 0
		lineage = seed.Derive(lineage+uint64(p.incarnation), string(p.Name))
	}
	p.epoch, p.fetching, p.final = v.epoch, config.Join, nil
	p.disconnected = p.disconnected || p.fetching
	err := n.load(p, lifecycle.Config{
		Config: config, Limits: p.Limits, Tensors: c.Tensors, Body: c.Body, Clock: c.Clock, MinPeers: c.MinPeers,
		Lineage: lineage, OwnInitial: p.Params != nil,
	})
	if err != nil {
		return fmt.Errorf("peer %s: %w", p.Name, err)
	}
	n.after(p, 0, func() { n.step(p, consensus.Wake{}) })
	return nil
}

// initialNeighbours returns the neighbours of p that start with it.
func (n *Network) initialNeighbours(p *peer) []consensus.Peer {
	var names []consensus.Peer
	for _, j := range n.config.Graph.Neighbours(p.vertex) {
		if q := n.peers[j]; !q.Late && q.Params == nil {
			names = append(names, n.peers[j].Name)
		}
	}
	return names
}

// disconnectAll takes down all links of p after one latency.
func (n *Network) disconnectAll(p *peer) {
	p.disconnected, p.leftAt = true, n.now+consensus.Time(p.Link.Latency)
	cause := consensus.LinkLost
	if p.leaving {
		cause = consensus.Graceful
	}
	for _, j := range n.config.Graph.Neighbours(p.vertex) {
		n.disconnect(p, n.peers[j], p.Link.Latency, cause)
	}
}

// disconnect delivers Left to both ends of a link after wait.
func (n *Network) disconnect(p, q *peer, wait consensus.Duration, cause consensus.Departure) {
	n.after(q, wait, func() { n.step(q, consensus.Left{Peer: p.Name, Cause: cause}) })
	n.after(p, wait, func() { n.step(p, consensus.Left{Peer: q.Name, Cause: cause}) })
}

// connect delivers Joined to both ends of a link after one latency. If an end is down or partitioned away, the link is
// connected when it returns.
func (n *Network) connect(p, q *peer) {
	if p.disconnected || q.disconnected || p.detectedSide != q.detectedSide || n.expelled[between(p, q)] {
		return
	}
	if p.side != q.side {
		p.pendingLinks = append(p.pendingLinks, q)
		return
	}
	wait := max(p.Link.Latency, consensus.Duration(max(p.leftAt, q.leftAt)-n.now)) // Joined must not overtake Left
	n.after(q, wait, func() { n.step(q, consensus.Joined{Peer: p.Name, Compares: true}) })
	n.after(p, wait, func() { n.step(p, consensus.Joined{Peer: q.Name, Compares: true}) })
}

// endingShare is the inverse of the share of the members that one new list removes during FinishAll. Every member gets
// every list, so a list for each departure would take quadratic time.
const endingShare = 32

// remove takes a silent peer off the member list.
func (n *Network) remove(p *peer) {
	p.removed = true
	n.departed++
	if !n.finishing || n.departed*endingShare >= len(n.views[p.detectedSide].members) {
		n.rewire()
	}
}

// rewire delivers the current member list and graph to all peers at the same instant.
func (n *Network) rewire() {
	n.updateViews()
	for _, p := range n.peers {
		v := n.views[p.detectedSide]
		if p.removed || p.machine == nil || p.epoch == v.epoch {
			continue
		}
		p.epoch = v.epoch
		n.after(p, 0, func() {
			n.step(p, consensus.Rewired{
				Epoch: v.epoch, Members: v.members, Graph: v.graph, Slow: v.slow, Roster: v.roster,
			})
		})
	}
}

// view is a member list, the graph among its members, and the members declared slow.
type view struct {
	epoch   uint64
	members []consensus.Peer
	graph   *topology.Graph
	slow    []consensus.Peer
	roster  *consensus.Roster
}

// updateViews rebuilds the view of each side. Without a partition there is one side.
func (n *Network) updateViews() {
	vertices := map[int][]int{}
	for _, p := range n.peers {
		vertices[p.detectedSide] = append(vertices[p.detectedSide], p.vertex)
	}
	clear(n.views)
	n.departed = 0
	for side, all := range vertices {
		n.views[side] = n.view(slices.DeleteFunc(all, func(v int) bool { return n.peers[v].removed }))
	}
}

// view returns the view whose members are the given vertices.
func (n *Network) view(vertices []int) *view {
	v := &view{graph: n.config.Graph}
	for _, vertex := range vertices {
		p := n.peers[vertex]
		v.members = append(v.members, p.Name)
		if p.Slow {
			v.slow = append(v.slow, p.Name)
		}
	}
	if len(vertices) < len(n.peers) {
		v.graph = induced(n.config.Graph, vertices)
	}
	v.epoch, v.roster = epoch(v.members), consensus.NewRoster(v.members, v.slow)
	return v
}

// induced returns the graph among some vertices, renumbered in their order.
func induced(g *topology.Graph, vertices []int) *topology.Graph {
	part := topology.New(len(vertices))
	for _, e := range g.Edges() {
		u, inU := slices.BinarySearch(vertices, e.U)
		v, inV := slices.BinarySearch(vertices, e.V)
		if inU && inV {
			if err := part.Add(u, v, e.Weight); err != nil {
				panic(err) // an edge of g joins two different vertices
			}
		}
	}
	return part
}

// epoch returns the hash of a member list.
func epoch(members []consensus.Peer) uint64 {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = string(m)
	}
	return seed.Derive(0, names...)
}
