package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/job"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/notice"
)

// jobWarnings records what has been reported about the run's clock.
type jobWarnings struct {
	noClock     map[consensus.Peer]bool
	conflicts   map[protocol.Conflict]int // neighbours with which each is open
	advised     bool                      // about the gain
	undecodable bool                      // about results that disagree
	clamped     bool                      // about an update that was clamped

	awaited    []consensus.Peer // by the ending
	awaitedFor int              // calls of Awaiting with those peers
}

// conflictWarnings has the warning for each kind of discrepancy.
var conflictWarnings = map[protocol.Conflict]string{
	protocol.OtherTotal: "W130", protocol.OtherRate: "W131", protocol.TooFarClock: "W132",
}

// Holding shows which peers the first step waits for.
func (r *Reporter) Holding(h consensus.Holding) {
	if h.Ready >= h.Needed {
		r.Say("ready      the run begins")
		return
	}
	var ready, missing []string
	for _, peer := range r.Members.List() {
		if name := r.Members.Name(peer); slices.Contains(h.Missing, peer) {
			missing = append(missing, name+" (connecting)")
		} else {
			ready = append(ready, name)
		}
	}
	if unknown := h.Needed - h.Ready - len(missing); unknown > 0 {
		missing = append(missing, fmt.Sprintf("%d that this peer has not met", unknown))
	}
	r.Say("waiting    for %d peers before the first step; ready: %s; missing: %s", h.Needed,
		strings.Join(ready, ", "), strings.Join(missing, ", "))
}

// NoClock warns about a neighbour of an earlier release.
func (r *Reporter) NoClock(peer consensus.Peer) {
	if r.noClock[peer] {
		return
	}
	if r.noClock == nil {
		r.noClock = map[consensus.Peer]bool{}
	}
	r.noClock[peer] = true
	r.warn("W105", "differs", fmt.Sprintf("%s has an earlier release without train.goal (here sooner), so it runs its "+
		"own schedule and does not shorten the run: upgrade it, and set train.goal to sooner", r.Members.Name(peer)))
}

// ignored warns once about results of recipe coded that cannot be combined, and once about a clamped update.
func (r *Reporter) ignored(e consensus.Ignored) {
	if e.Reason == protocol.ReasonClamped && !r.clamped {
		r.clamped = true
		r.warn("W135", "warning", "an update was far larger than the model and was clamped, so the model is not that of "+
			"synchronous SGD: scale the columns and the label, lower the learning rate, or use recipe dpsgd")
	}
	if e.Reason == protocol.ReasonOtherUpdate && !r.undecodable {
		r.undecodable = true
		r.warn("W134", "warning", "two peers computed different updates from one partition, so this peer computes such "+
			"rounds alone: give all peers the same data, with their rows in the same order")
	}
}

// Discrepancy warns about a neighbour whose total, learning rate or clock conflicts with this peer's.
func (r *Reporter) Discrepancy(d consensus.Discrepancy) {
	if r.conflicts == nil {
		r.conflicts = map[protocol.Conflict]int{}
	}
	id, name := conflictWarnings[d.What], r.Members.Name(d.Peer)
	if !d.On {
		if r.conflicts[d.What]--; r.conflicts[d.What] == 0 {
			r.Meter.ClearWarning(id)
		}
		return
	}
	r.conflicts[d.What]++
	switch d.What {
	case protocol.OtherTotal:
		r.warn(id, "differs", fmt.Sprintf("%s trains for %.0f steps and this peer for %.0f, so they do not end together: "+
			"give both the same number of steps, or the same epochs, rows and batch size", name, d.Theirs, d.Own))
	case protocol.OtherRate:
		r.warn(id, "differs", fmt.Sprintf("%s has a learning rate of %.3g and this peer of %.3g, so the data of one count "+
			"far less: give both the same rate, and a schedule by steps instead of one that follows the loss",
			name, d.Theirs, d.Own))
	case protocol.TooFarClock:
		r.warn(id, "warning", fmt.Sprintf("%s reports step %.0f of the run, and this peer is at %.0f; the peers' speeds do "+
			"not explain that, so this peer follows slowly: if the report is true, restart this peer", name, d.Theirs, d.Own))
	}
}

// Agreed says with which model the run has ended, and warns if other peers may have another. final is nil if the ending
// was interrupted.
func (r *Reporter) Agreed(self consensus.Peer, final *protocol.Final, unconfirmed []consensus.Peer) {
	r.checks.isUnconfirmed = len(unconfirmed) > 0
	if len(unconfirmed) > 0 {
		r.warn("W133", "warning", fmt.Sprintf("agreement on the final model is incomplete: %s did not confirm this peer's; "+
			"if they ended with another, export the one that is the average of most peers", r.nameSome(unconfirmed)))
	}
	if final == nil {
		return
	}
	if final.StoppedAt > 0 {
		notice.News.Sayf(r.Say, "decision",
			"the script of %s has ended training at step %d of %d, and all peers take its model",
			r.Members.Name(final.Source), final.StoppedAt, final.Total)
	}
	if final.Shortfall > 0 {
		r.warn("W136", "warning", fmt.Sprintf("the final model holds the training of %d of the run's %d steps: "+
			"run the same command again to train the rest", final.Total-final.Shortfall, final.Total))
	}
	r.checkSites(self, final)
	if len(final.Contributors) > 1 {
		r.Say("final      model %016x, the average of %s", final.Hash, r.nameSome(final.Contributors))
	} else if len(unconfirmed) > 0 {
		r.Say("final      model %016x, from %s", final.Hash, r.Members.Name(final.Source))
	}
}

// checkSites warns about the sites that were cut off and have missed the final average. No other peer has their rows.
func (r *Reporter) checkSites(self consensus.Peer, final *protocol.Final) {
	if !r.Agent.Train.Spec().IsTable() || len(r.departed) == 0 {
		return
	}
	isIncluded := func(p consensus.Peer) bool { return p == final.Source || slices.Contains(final.Contributors, p) }
	sites := append(slices.Collect(maps.Keys(r.departed)), self)
	if missing := slices.DeleteFunc(sites, isIncluded); len(missing) > 0 {
		r.warn("W120", "warning", fmt.Sprintf("the final model lacks the last training of %s, and may fit the rows there "+
			"badly: check the scores, and if necessary start all sites again with --fresh", r.nameSome(missing)))
	}
}

// Awaiting is called once a second with the peers for which the ending waits. It names them when that has lasted.
func (r *Reporter) Awaiting(self consensus.Peer, peers []consensus.Peer) {
	const lasting = 2 // calls
	if !slices.Equal(peers, r.awaited) {
		r.awaited, r.awaitedFor = peers, 0
	}
	r.awaitedFor++
	switch {
	case len(peers) == 0 || r.awaitedFor != lasting:
	case slices.Contains(peers, self):
		r.Say("waiting    for this peer's script to end its step, because it holds the model")
	default:
		r.Say("waiting    for %s to agree on the final model; Ctrl-C skips that", r.nameSome(peers))
	}
}

// nameSome lists the names of some peers, and counts those beyond the first few.
func (r *Reporter) nameSome(peers []consensus.Peer) string {
	const most = 8
	var names []string
	for _, peer := range peers {
		names = append(names, r.Members.Name(peer))
	}
	slices.Sort(names)
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// AdviseOnGain says once why more peers do not shorten the run, if they do not.
func (r *Reporter) AdviseOnGain(s job.Status) {
	if r.advised || s.Steps == 0 || len(s.Neighbours) == 0 {
		return
	}
	r.advised = true
	if why := consensus.NoGain(r.Options); why != "" {
		notice.News.Sayf(r.Say, "advice", "more peers do not shorten this run, because %s: set train.recipe=auto", why)
	} else if !s.Follows && r.hold == "" {
		notice.News.Sayf(r.Say, "advice", "this loop runs its own schedule, so more peers do not shorten the run: "+
			"write it as `for step in starling.steps(T)`")
	}
}
