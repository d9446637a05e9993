package node

import (
	"errors"

	"github.com/starling-ml/starling/observe"
)

// addMeshState adds members and links to the meter's state. It is safe for concurrent use.
func (n *Node) addMeshState(s *observe.State) {
	s.Recipe, s.Topology = string(n.config.Train.Recipe), string(n.config.Topology.Graph)
	s.Version, s.Listen, s.RunKey = n.options.Version, n.Addrs(), n.runKeyID
	if errors.Is(*n.ready.Load(), errJoining) {
		s.Status = "joining"
	}
	alive := map[string]bool{}
	for _, member := range n.mesh.Members() {
		alive[string(member.Peer)] = true
		row := s.Row(string(member.Peer))
		row.Name, row.Addrs = member.Name, member.Addrs
		if member.Peer == n.ID() {
			row.Self, row.Status, row.Step, row.StepTime = true, s.Status, s.Step, s.StepTime
		}
	}
	for i := range s.Peers {
		if row := &s.Peers[i]; !alive[row.Peer] {
			row.Status = "silent"
		}
	}
	for _, link := range n.mesh.Stats().Neighbours {
		row := s.Row(string(link.Peer))
		row.Neighbour, row.Path = true, string(link.Path)
		row.RTT, row.SentBytes = observe.Number(link.RTT.Seconds()), uint64(link.Sent)
	}
}
