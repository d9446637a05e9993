package consensus

import "slices"

// dasgdRecipe is DaSGD (Zhou et al. 2020, 2006.00441): a peer publishes, trains on while the estimates travel, and
// merges the average when it is complete. The paper derives the delay from the hardware. Here a peer publishes only
// after a merge, so one exchange is in flight and the delay is as many blocks as the links need.
//
// The neighbours' estimates are compared with what this peer published, so the updates made during the delay stay
// whole. With a delay of one block, x' = W x + D(x).
var dasgdRecipe = composed{
	RecipeInfo: RecipeInfo{
		Name: "dasgd", Title: "the average is merged when it arrives",
		Wait:     "never",
		Mix:      "the newest estimate of every live neighbour, against one's own last published one",
		Equation: "x += D; when the exchange is complete: x += gamma sum_j w_ij (rep_j - y), y = x, publish y",
		Source:   "DaSGD, 2006.00441; the difference form is that of LOSCAR, 2605.20866",
		When:     "peers are about equally fast and messages take half a block or longer",
		WhenNot: "data are skewed or the learning rate is near its limit: peers drift apart during the delay (skewed " +
			"data, 80 ms latency: 10.1 s to the target against 8.2 s for dpsgd)",
		Options: []Option{optSteps, optReplicaWeights, optGamma},
	},
	build: buildDASGD, defaults: defaultReplicas, pieces: piecesDASGD,
}

// maxDelay is the number of blocks after which a peer merges without the estimates that are still missing.
const maxDelay = 16

// delayedGamma scales a merge that is delayed by more than one block. Training has removed part of the difference
// between the peers by then, and the full correction would overshoot.
const delayedGamma = 0.7

// dasgd is the rule and the mix set of a peer that trains on while an exchange is in flight.
type dasgd struct {
	plain
	base []float32 // the estimate when the exchange began; nil: it began with this block
	next []float32 // what the next block starts from
}

// speak does nothing: the estimate is published after the merge.
func (*dasgd) speak(*Machine, int) {}

// gather merges the exchange if it is complete. Stragglers are mixed after every block, or their data would count
// less the longer the delay is.
func (d *dasgd) gather(m *Machine) {
	// A rollback or an adopted model replaces the estimate; the old base says nothing about the new one.
	if d.base == nil || &d.next[0] != &m.block.snapshot[0] {
		d.base = m.block.snapshot
	}
	complete := d.complete(m)
	m.mixed.base = m.block.snapshot
	if complete {
		m.mixed.base, d.base = d.base, nil
	}
	degree, median := m.view.live(), m.medianBlock()
	for _, n := range m.view.neighbours {
		if !n.live || !complete && m.exchangesWith(n) {
			continue
		}
		if n.replica.Params == nil {
			m.miss(n)
			continue
		}
		weight := metropolis(degree, n.degree)
		if m.options.Weights == InverseAge {
			weight = damp(weight, Duration(m.now-n.replica.arrived), median)
		}
		if m.exchangesWith(n) && m.round > m.last.Round+1 {
			weight *= delayedGamma
		}
		ahead := n.fresh() && n.replica.Seq-n.used > 1
		m.take(n, &n.replica.Estimate, n.replica.arrived, weight)
		if ahead {
			// The neighbour publishes again only after it hears from this peer. Its estimate counts for the
			// next exchange too, or the two would take turns and count each other's progress twice.
			n.used = n.replica.Seq - 1
		}
	}
}

// exchangesWith reports whether a merge needs a new estimate from n: n is live and at most twice as slow.
func (m *Machine) exchangesWith(n *neighbour) bool { return n.live && n.stepTime <= 2*m.pace.step }

// complete reports whether the exchange in flight can be merged.
func (*dasgd) complete(m *Machine) bool {
	missing := func(n *neighbour) bool { return m.exchangesWith(n) && !n.fresh() }
	return m.last.Params == nil || m.round >= m.last.Round+maxDelay || !slices.ContainsFunc(m.view.neighbours, missing)
}

// mixed begins the next exchange after a merge.
func (d *dasgd) mixed(m *Machine) {
	d.next = m.x
	if d.base == nil {
		m.tryPublish(m.block.done, false)
	}
}

func (d *dasgd) save(s *State) {
	if d.base != nil && &d.next[0] == &s.Vectors["estimate"][0] {
		s.Vectors["exchange"] = d.base
	}
}

func (d *dasgd) load(m *Machine, s State) {
	if base := s.Vectors["exchange"]; len(base) == len(m.x) {
		d.base, d.next = base, m.x
	}
}

func buildDASGD(m *Machine) {
	d := &dasgd{}
	m.replace = true
	m.rule, m.mix, m.wait = d, d, never{}
}

func piecesDASGD(o Options) []socketPiece {
	return append(extras(o), socketPiece{
		name: "merging a block later", gives: replicas | covered | freeRunning,
	})
}
