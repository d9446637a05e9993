// Package batches decides whether the peers share a batch, divides it, and says how long each waits for the others.
// Recipes auto and trickle use it, and each averages the step in its own way. Nothing of this is checkpointed.
package batches

import (
	"slices"

	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// Planner is one peer's part. The zero value is ready for use.
type Planner struct {
	Forced bool // the peers share however slow the links are

	layout              protocol.Layout
	opened              bool // the trainer has taken a step, so layout is known
	noGain              bool // the trainer allows none, so whole batches would save no time
	neighbours, members int  // at the last Plan
	timing              stepTiming
	record              record
	backoff             backoff
	span                int // see protocol.Trained
}

// Group is a peer's view of the run.
type Group struct {
	Members    int
	Neighbours int        // in the graph, linked or not
	Partners   []*Partner // the linked ones, by name
	Before     int        // how many of those precede this peer
}

// Round is the plan for one block. Only its Opening and Obstacle are set if the batch is not divided.
type Round struct {
	protocol.Division
	Spare bool    // the other peers do not count on this peer's portion
	Step  float64 // the position after the round, a whole number; the recipe sets it when the block has ended

	Expected protocol.Duration // of the longest portion
	Margin   protocol.Duration // the wait for a portion that is due
	Deadline protocol.Time     // of that wait
	took     protocol.Duration // by the block
}

// Plan returns the round that follows the last, and sets which partners it awaits.
func (p *Planner) Plan(last Round, g Group) (r Round) {
	for _, n := range g.Partners {
		n.beginRound(last.Step)
	}
	if p.neighbours != g.Neighbours {
		p.record = record{}
	}
	p.neighbours = g.Neighbours
	p.members = g.Members
	var grain shard.Grain
	switch {
	case !p.opened:
		r.Opening = protocol.Portion{Count: 1, Of: 1}
	case p.layout.Divisible():
		grain, r.Obstacle = p.grain(g)
	}
	if grain.Parts <= 1 {
		return r
	}
	r = p.divide(grain, g, last.took)
	r.Inexact = last.Span > 1
	return r
}

// Trained records the block of a round, and reports whether it was a shared step. If not, it clears the round.
func (p *Planner) Trained(r *Round, g Group, done protocol.Trained, began, now protocol.Time) bool {
	r.took = now.Sub(began)
	r.Portion = done.Portion
	p.recordTrainer(r, done)
	if !r.Shared() || done.Steps != 1 || p.Obstructed(g) {
		*r = Round{}
		return false
	}
	if r.Opening.Of > 0 {
		r.took = r.took.Times(1 / r.Fraction()) // the portions ignore speeds, so the wait may last a whole batch
		for _, n := range g.Partners {
			n.Awaited = true
		}
	}
	if done.Untimed { // it includes the wait for the script
		r.took = min(r.took, health.ContactTimeout)
	}
	r.Margin = p.backoff.widen(max(r.took, r.Expected).Times(p.timing.spread()))
	r.Deadline = max(now, began.Add(r.Expected)).Add(r.Margin)
	return true
}

// recordTrainer records what a block shows about the trainer.
func (p *Planner) recordTrainer(r *Round, done protocol.Trained) {
	if done.Steps == 0 {
		return
	}
	p.opened = true
	p.noGain = done.Course.MaxGain == 1
	p.span = done.Span
	p.layout = done.Course.Layout
	p.layout.Splits = p.layout.Splits && !p.record.keepsRows
	if !done.Untimed && p.layout.Divisible() {
		step := r.took.Times(1 / float64(done.Steps))
		p.timing.add(r.CostOf(step, done.Course.Work), r.Rows)
	} else if r.Shared() && done.Course.Work > 0 { // the trainer's own time leaves out the wait for the script
		p.timing.work = push(p.timing.work, r.CostOf(r.took, done.Course.Work).Work, timeWindow)
	}
}

// Offer returns this peer's Contribution without a portion, and reports whether it offers to share.
func (p *Planner) Offer() (protocol.Contribution, bool) {
	if !p.layout.Divisible() || p.ownObstacle() != "" {
		return protocol.Contribution{}, false
	}
	return protocol.Contribution{Layout: p.layout, Cost: p.timing.cost(), Span: p.span}, true
}

// Obstructed reports whether the peers do not share the batches of this peer's trainer.
func (p *Planner) Obstructed(g Group) bool {
	grain, _ := p.grain(g)
	return grain.Parts <= 1
}

// ownObstacle returns why this peer does not offer to share the batches of its trainer, or "".
func (p *Planner) ownObstacle() string {
	switch {
	case p.neighbours > 0 && p.neighbours+1 < p.members:
		return "not all peers are neighbours; set topology.graph: full"
	case p.Forced:
		return ""
	case p.record.incomplete.often():
		return "most shared steps timed out, because the links are slow or the step times vary"
	case p.record.slow.often():
		return "a shared step was not much shorter than a whole one"
	}
	return ""
}

// grain returns how the peers cut the batch of this peer's trainer, or else why they do not share it.
func (p *Planner) grain(g Group) (grain shard.Grain, obstacle string) {
	if own := p.ownObstacle(); own != "" {
		return grain, own
	}
	layout := p.layout
	for _, n := range g.Partners {
		if !n.trained {
			continue
		}
		if !n.offer.Divisible() {
			return grain, "a neighbour does not share them; see its output, its script and its train.batches"
		}
		if layout, obstacle = shard.Common(layout, n.offer); obstacle != "" {
			return grain, obstacle
		}
	}
	grain, obstacle = shard.Cut(layout, g.Neighbours+1)
	sharesRows := func(n *Partner) bool { return n.Of == grain.Parts }
	if grain.Rows && !p.Forced && p.timing.whole() == 0 && !slices.ContainsFunc(g.Partners, sharesRows) {
		return shard.Grain{}, "they are timed first, for a comparison with shared rows"
	}
	return grain, obstacle
}
