package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

var barrierRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "barrier", Title: "wait for the whole network",
		Wait:     "until every reachable member has finished the round",
		Mix:      dpsgdRecipe.Mix,
		Equation: "as dpsgd",
		Source:   "cb-Full in 2102.06280",
		When:     "only as a baseline",
		WhenNot:  "in any other case: dpsgd computes the same and waits less",
	},
	reads:  "local_steps timeout timeout_factor momentum",
	traits: dpsgdRecipe.traits,
	build: func(Options) engine.Policy {
		b := &barrier{}
		return engine.Policy{Rule: b, Wait: b, Mix: b}
	},
}

type barrier struct {
	policy.Lockstep
	policy.Reachability
}

// Apply moves a peer that was partitioned to the round in which the others wait for it.
func (b *barrier) Apply(m *engine.Machine, done protocol.Trained) {
	if _, most := b.Finished(m); most > 0 {
		m.SkipTo(most - 1)
	}
	b.Lockstep.Apply(m, done)
}

func (b *barrier) Begin(m *engine.Machine) { b.AnnounceDone(m) }

func (*barrier) Deadline(m *engine.Machine) protocol.Time { return m.Timeout() }

func (b *barrier) Poll(m *engine.Machine) bool {
	b.AnnounceGone(m)
	finished, most := b.Finished(m)
	if m.TimedOut() || most > m.Round()+2 { // a member that far ahead has passed barriers without this peer
		return true
	}
	for vertex, reachable := range b.Reachable(m) {
		if reachable && finished[vertex] <= m.Round() && m.Membership().Members[vertex] != m.Self() {
			return false
		}
	}
	return policy.AllPartners(m)
}

func (b *barrier) Receive(m *engine.Machine, from *engine.Neighbour, message protocol.Message) string {
	if done, ok := message.(protocol.Done); ok {
		return b.Reachability.Receive(m, from, done)
	}
	return b.Lockstep.Receive(m, from, message)
}

// LinkUp sends the announcements whose floods the neighbour has missed.
func (b *barrier) LinkUp(m *engine.Machine, n *engine.Neighbour) {
	finished, _ := b.Finished(m)
	for vertex, rounds := range finished {
		if rounds > 0 {
			m.Send(n, protocol.Done{Epoch: m.Epoch(), Round: rounds - 1, Peer: m.Membership().Members[vertex]})
		}
	}
}
