package batches

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Partner is what a peer knows about a neighbour while their link is up.
type Partner struct {
	protocol.Contribution         // its latest
	Step                  float64 // the shared step of that, or 0
	Awaited               bool    // it has a portion in this round

	trained bool            // it has reported the result of a block
	offer   protocol.Layout // in that result
	heard   bool            // it has done so during this round
}

// Hear records a neighbour's contribution. afterBlock says that it is the result of a new block.
func (n *Partner) Hear(c protocol.Contribution, position float64, afterBlock bool) {
	n.Contribution = c
	n.Step = 0
	if c.Count > 0 {
		n.Step = math.Round(position)
	}
	if afterBlock {
		n.trained = true
		n.offer = c.Layout
		n.heard = true
	}
}

func (n *Partner) beginRound(lastStep float64) {
	early := n.Spare && n.Step > lastStep // it has trained for the next step already
	n.Awaited = n.Step > 0 && !early && (n.heard || n.Step >= lastStep)
	n.heard = false
}

// RegularStep is Step without spare portions, which may be for a step that the other peers have not begun.
func (n *Partner) RegularStep() float64 {
	if n.Spare {
		return 0
	}
	return n.Step
}

// Front returns the latest step of which a partner has trained a regular portion.
func (g Group) Front() (step float64) {
	for _, n := range g.Partners {
		step = max(step, n.RegularStep())
	}
	return step
}

// Awaits reports whether a portion of the round's step is outstanding.
func (r *Round) Awaits(g Group) bool {
	return slices.ContainsFunc(g.Partners, func(n *Partner) bool { return n.Awaited && n.Step < r.Step })
}

// Includes reports whether n has trained a portion of the round's step.
func (r *Round) Includes(n *Partner) bool { return n.Step == r.Step && n.Of == r.Of }

// CatchUp moves the round to the step of the partners that have not waited for this peer, and awaits those.
func (r *Round) CatchUp(g Group) {
	r.Step = max(r.Step, g.Front())
	for _, n := range g.Partners {
		n.Awaited = n.RegularStep() >= max(r.Step-float64(max(r.Teams, 1)), 1)
	}
}

// Skip moves the round to the step that the awaited partners take next.
func (r *Round) Skip(g Group) { r.Step += float64(spanOf(g.Partners, r.Teams)) }

// spanOf returns the median of the spans that the awaited peers propose, as far as there are teams for it.
func spanOf(peers []*Partner, teams int) int {
	var spans []int
	for _, n := range peers {
		if n.Awaited {
			spans = append(spans, n.Span)
		}
	}
	return max(min(median(spans), teams), 1)
}
