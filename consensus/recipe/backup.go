package recipe

import (
	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
)

var backupRecipe = definition{
	RecipeInfo: RecipeInfo{
		Name: "backup", Title: "a fixed fraction of backup neighbours",
		Wait:     "until a fixed fraction of the live neighbours has finished the round",
		Mix:      "edges on which both ends agree in this round; with mix latest, every neighbour's newest estimate",
		Equation: "as dybw, with a fixed p of d",
		Source:   "Chen et al. 2016, 1604.00981; Hop, 1902.01064",
		When:     "slowness is random and all peers have similar data",
		WhenNot:  "one peer is always slow: with mutual edges the model forgets its data",
		Options: []Option{
			{Name: "mix", Meaning: "mutual: edges on which both ends agree; latest or fresh: as in recipe quorum"},
			{Name: "weights", Meaning: "with mix latest: constant, or inverse-age"},
		},
	},
	reads: "local_steps fraction late mix weights static_degrees participation timeout timeout_factor momentum",
	defaults: func(o *Options) {
		setDefault(&o.Fraction, 0.75)
		setDefault(&o.Mix, Mutual)
		if o.Mix == Mutual {
			setDefault(&o.Late, Skip)
		} else {
			setDefault(&o.Weights, Constant)
		}
	},
	traits: func(o Options) Trait {
		switch {
		case o.Mix != Mutual:
			return quorumTraits(o)
		case o.Late == Skip:
			return Agreed | Covered
		}
		return Agreed
	},
	build: func(o Options) engine.Policy {
		size := policy.Fraction(o.Fraction)
		if o.Mix == Mutual {
			return buildMutual(o, policy.Mutual{Closer: quorumCloser{size}, EveryRound: true})
		}
		p, wait := buildQuorum(o), quorumWait(o)
		p.Wait, wait.Size = wait, size
		return p
	},
	advise: func(o Options, w *warnings) {
		w.add(o.Mix == Mutual && o.Late != Skip, "W004 mutual-without-coverage", "late %s with a fixed fraction: "+
			"a peer that is always slow is never mixed; use late skip, mix latest, or dybw", o.Late)
	},
}

// quorumCloser closes a round when a quorum of neighbours has finished it.
type quorumCloser struct{ size policy.QuorumSize }

// TryClose also closes if a neighbour has closed and counts on this peer. That neighbour would otherwise wait,
// indirectly, for a peer that is still training.
func (c quorumCloser) TryClose(m *engine.Machine) bool {
	return m.Any(func(n *engine.Neighbour) bool { return policy.Offers(m, n) }) ||
		m.Count(func(n *engine.Neighbour) bool { return n.Inbox.Finished(m.Round()) }) >= c.size(m.Degree())
}

// SyncRound reports a peer as late if too few neighbours remain in its round for a quorum. A peer is also late if one
// neighbour has gone far ahead alone, because that neighbour waits for a quorum in its own round.
func (c quorumCloser) SyncRound(m *engine.Machine) policy.Progress {
	remaining, latest := 0, m.Round()
	for n := range m.Live() {
		round := n.Inbox.CurrentRound()
		latest = max(latest, round)
		if round <= m.Round() {
			remaining++
		}
	}
	partitioned := latest > m.Round()+uint64(m.MaxAhead())
	return policy.Progress{Round: latest, Late: partitioned || remaining < c.size(m.Degree()), Partitioned: partitioned}
}

func (quorumCloser) ForceClose(*engine.Machine) {}

func (quorumCloser) Receive(*engine.Machine, *engine.Neighbour, protocol.Message) string {
	return protocol.ReasonNotSpoken
}
