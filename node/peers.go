package node

// This file builds the table of peers: it publishes this peer's row and reads those of the other members.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/layers"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/observe/dashboard"
	"github.com/starling-ml/starling/wire"
)

// updateDashboard samples the mesh once a second, until the dashboard is closed.
func (n *Node) updateDashboard() {
	c := n.config
	n.board.Begin(dashboard.Run{Name: c.Run, Recipe: string(c.Train.Recipe), Topology: string(c.Topology.Graph)})
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		n.sampleMesh()
		select {
		case <-tick.C:
			alignTicks(tick)
		case <-n.board.Closed():
			return
		}
	}
}

// alignTicks moves the next tick to a whole second, at which the mesh's heartbeats wake the process anyway.
func alignTicks(tick *time.Ticker) {
	now := time.Now()
	tick.Reset(now.Add(time.Second).Round(time.Second).Sub(now))
}

func (n *Node) sampleMesh() {
	s := n.meter.State(n.now())
	n.addMembers(&s)
	sample := dashboard.Sample{Time: float64(s.Time), Peers: s.Peers, Progress: s.Progress, Scores: n.Scores()}
	if n.speaker != nil {
		sample.Speaker = n.speaker.Speaker()
	}
	sample.Plain = sample.Speaker != "" || s.Progress != nil && s.Progress.SumBits > 0
	n.board.Update(sample)
}

// Row returns this peer's row in the table of peers. It is safe for concurrent use.
func (n *Node) Row() observe.PeerState { return n.ownRow(n.mesh.Stats().Neighbours) }

func (n *Node) ownRow(up []gossip.Neighbour) observe.PeerState {
	row := n.meter.Own(n.now())
	row.Step -= min(row.Step, n.inherited.Load())
	if errors.Is(*n.ready.Load(), errJoining) {
		row.Status = "joining"
	}
	if n.finished.Load() {
		row.Status, row.Links, row.StepRate, row.Waiting = observe.Finished, nil, 0, 0
		return row
	}
	measured, paths := map[string]observe.LinkState{}, map[consensus.Peer]gossip.Path{}
	for _, link := range row.Links {
		measured[link.Peer] = link
	}
	for _, link := range up {
		paths[link.Peer] = link.Path
	}
	row.Links = nil
	for _, peer := range *n.sharedNeighbours.Load() {
		if n.meter.HasFinished(string(peer)) {
			continue
		}
		link := measured[string(peer)]
		link.Peer = string(peer)
		if path, ok := paths[peer]; ok && link.Up {
			link.Path = string(path) // it changes without an event
		}
		row.Links = append(row.Links, link)
	}
	return row
}

// addMeshState adds the addresses, members and links to the meter's state. It is safe for concurrent use.
func (n *Node) addMeshState(s *observe.State) {
	s.Recipe, s.Topology = string(n.config.Train.Recipe), string(n.config.Topology.Graph)
	s.Version, s.Listen, s.RunKey = n.options.Version, n.Addrs(), n.runKeyID
	s.Entry, s.Degree = n.mesh.EntryAddrs(), len(*n.sharedNeighbours.Load())
	n.addMembers(s)
	s.Status = s.Row(s.Peer).Status
}

func (n *Node) addMembers(s *observe.State) {
	members, up := n.mesh.Members(), n.mesh.Stats().Neighbours
	alive := map[string]bool{}
	for _, member := range members {
		alive[string(member.Peer)] = true
		row := s.Row(string(member.Peer))
		row.Name, row.Addrs = member.Name, member.Addrs
	}
	byShortID := make(map[uint32]string, len(s.Peers))
	for i := range s.Peers {
		byShortID[wire.ShortID(consensus.Peer(s.Peers[i].Peer))] = s.Peers[i].Peer
	}
	for i := range s.Peers {
		row := &s.Peers[i]
		if row.Status == observe.Finished {
			row.Details = observe.Details{Values: row.Values}
		} else if !alive[row.Peer] {
			row.Status, row.Details = "silent", observe.Details{}
		} else if details, ok := n.mesh.Details(consensus.Peer(row.Peer)); ok {
			addDetails(&row.Details, details, byShortID)
		}
	}
	for _, link := range up {
		row := s.Row(string(link.Peer))
		row.Neighbour, row.Path = true, string(link.Path)
		row.RTT, row.SentBytes = observe.Number(link.RTT.Seconds()), uint64(link.Sent)
	}
	own, row := n.ownRow(up), s.Row(s.Peer)
	row.Self, row.Status, row.Step, row.StepTime, row.Details = true, own.Status, own.Step, own.StepTime, own.Details
	n.meter.AddSharing(s.Peers)
}

// wirePaths holds the paths by their number in a wire.Link.
var wirePaths = []gossip.Path{"", gossip.Direct, gossip.Punched, gossip.Relayed}

// addDetails adds what a member has published to what its summary says.
func addDetails(to *observe.Details, from wire.Details, byShortID map[uint32]string) {
	values := map[string]observe.Number{}
	for _, f := range from.Figures {
		values[f.Name] = observe.Number(f.Value)
	}
	maps.Copy(values, to.Values)
	to.Values, to.StepRate = values, observe.Number(max(0, from.StepRate))
	for _, l := range from.Links {
		peer, known := byShortID[l.Peer]
		if !known || int(l.Path) >= len(wirePaths) {
			continue
		}
		link := observe.LinkState{
			Peer: peer, Up: l.Path != 0, Path: string(wirePaths[l.Path]), Straggler: l.Straggler,
			Averaged: ratio(l.Averaged), Fresh: ratio(l.Fresh), Influence: ratio(l.Influence),
		}
		if l.Averaged < 0 {
			link.Averaged = observe.Number(math.NaN())
		}
		to.Links = append(to.Links, link)
	}
	for _, number := range from.Warnings {
		to.Warnings = append(to.Warnings, observe.Warn{ID: fmt.Sprintf("W%03d", number)})
	}
}

// ratio limits a member's value to the range from 0 to 1.
func ratio(x float32) observe.Number { return observe.Number(min(max(x, 0), 1)) }

// onSummary records a member's progress.
func (l *loop) onSummary(e gossip.Heard) {
	s := e.Summary
	// The last summary of a finished member may arrive after its departure.
	if s.State == wire.Stopped && l.members.HasLeft(e.From) {
		l.meter.SetFinished(string(e.From), s.Name, s.Steps)
	}
	if !l.members.Alive(e.From) {
		return
	}
	l.report.CompareFingerprints(e.From, s.Ages)
	values := map[string]observe.Number{}
	for name, value := range map[string]float32{observe.LossValue: s.Loss, observe.DistanceValue: s.Distance} {
		if value != 0 { // zero stands for none
			values[name] = observe.Number(value)
		}
	}
	if s.Accuracy >= 0 {
		values[observe.AccuracyValue] = observe.Number(s.Accuracy)
	}
	l.meter.UpdatePeer(string(e.From), func(row *observe.PeerState) {
		// A summary may be older than the final estimate, and released agents never report that they have finished.
		if row.Status == observe.Finished && s.State == wire.Training && s.Steps <= row.Step {
			return
		}
		row.Waiting, row.Values, row.StepRate = ratio(s.Waiting), values, 0
		if s.StepTime > 0 && s.Steps > row.Step { // an agent of the first release publishes no rate
			row.StepRate = (1 - row.Waiting) / observe.Seconds(s.StepTime)
		}
		row.Name, row.Step, row.StepTime = cmp.Or(s.Name, row.Name), s.Steps, observe.Seconds(s.StepTime)
		switch {
		case s.State == wire.Joining:
			row.Status = "joining"
		case s.State == wire.Stopped:
			row.Status = observe.Finished
		case row.Status != "straggling":
			row.Status = "training"
		}
	})
}

// announce gossips this peer's progress to all members.
func (l *loop) announce() {
	l.updateProgress()
	own := l.Row()
	if l.withholdsScore {
		maps.DeleteFunc(own.Values, func(name string, _ observe.Number) bool { return strings.HasPrefix(name, "eval/") })
	}
	summary := wire.Summary{
		State: wire.Training, Epoch: l.members.Epoch(), Round: l.machine.Round(),
		Steps:    l.machine.Steps() - l.inherited.Load(),
		StepTime: consensus.Duration(float64(own.StepTime) * 1e9), Waiting: finite(own.Waiting, 0), Accuracy: -1,
		Loss: finite(own.Values[observe.LossValue], 0), Distance: finite(own.Values[observe.DistanceValue], 0),
		Ages: l.report.Fingerprints(),
	}
	if accuracy, ok := own.Values[observe.AccuracyValue]; ok {
		summary.Accuracy = finite(accuracy, -1)
	}
	if l.machine.Phase() == lifecycle.Joining {
		summary.State = wire.Joining
	}
	if own.Status == observe.Finished {
		summary.State = wire.Stopped // released agents accept this state, and never send it
	}
	l.mesh.Announce(summary)
	if l.config.Observe.PrivateFigures {
		own.Values = nil
	}
	l.mesh.PublishDetails(wireDetails(own.Details))
}

// wireDetails converts this peer's details, within the limits of the wire format.
func wireDetails(d observe.Details) wire.Details {
	w := wire.Details{StepRate: finite(d.StepRate, 0), Figures: wireFigures(d.Values)}
	for _, l := range d.Links[:min(len(d.Links), wire.MaxLinks)] {
		link := wire.Link{
			Peer: wire.ShortID(consensus.Peer(l.Peer)), Straggler: l.Straggler,
			Averaged: finite(l.Averaged, -1), Fresh: finite(l.Fresh, 0), Influence: finite(l.Influence, 0),
		}
		if l.Up {
			link.Path = uint8(max(1, slices.Index(wirePaths, gossip.Path(l.Path))))
		}
		w.Links = append(w.Links, link)
	}
	for _, warning := range d.Warnings[:min(len(d.Warnings), wire.MaxWarnings)] {
		if number, err := strconv.ParseUint(strings.TrimPrefix(warning.ID, "W"), 10, 16); err == nil {
			w.Warnings = append(w.Warnings, uint16(number))
		}
	}
	return w
}

// wireFigures returns the finite values that no summary carries: the evaluations, those of absent layers, and
// then the others, each by name.
func wireFigures(values map[string]observe.Number) []wire.Figure {
	var evaluations, memory, others []wire.Figure
	for _, name := range slices.Sorted(maps.Keys(values)) {
		figure := wire.Figure{Name: name, Value: float32(values[name])}
		switch {
		case name == observe.LossValue, name == observe.DistanceValue, name == observe.AccuracyValue:
		case finite(values[name], 0) != figure.Value:
		case strings.HasPrefix(name, "eval/"):
			evaluations = append(evaluations, figure)
		case layers.IsFigure(name):
			memory = append(memory, figure)
		default:
			others = append(others, figure)
		}
	}
	all := slices.Concat(evaluations, memory, others)
	return all[:min(len(all), wire.MaxFigures)]
}

// finite converts n for the wire format, which allows no NaN or infinity.
func finite(n observe.Number, otherwise float32) float32 {
	if f := float64(float32(n)); !math.IsNaN(f) && !math.IsInf(f, 0) {
		return float32(f)
	}
	return otherwise
}
