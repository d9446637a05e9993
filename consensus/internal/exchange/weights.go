package exchange

import (
	"math"

	"github.com/starling-ml/starling/consensus/fragment"
	"github.com/starling-ml/starling/consensus/internal/health"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Exchanges keep a weighted mean of the models. A peer that is c times slower would hold that mean back, so it
// multiplies its progress by a gain of c and has a weight of up to 1/c. One of its steps is then worth up to one step
// of a fast peer. If its training loss is the higher one, the model lacks its data, and that worth rises towards c,
// where the data of both peers count equally. The constants were chosen by simulation;
// docs/internals/ARCHITECTURE.md has alternatives.
const (
	// staleBudget bounds how far one step of all slow neighbours moves the mean, in steps of a peer that is alone.
	staleBudget = 1.25
	// budgetPerPeer lowers it in a small neighbourhood, which averages out less noise.
	budgetPerPeer = 0.4
	// The worth rises between these ratios of the two losses. Only beyond midGap does that slow the fast peers,
	// because a smaller gap also arises when a fast peer overfits its share of the same data.
	minGap, midGap, maxGap = 1.2, 1.7, 3
	// lossWindow is the number of a neighbour's reports over which the losses are compared.
	lossWindow = 8
)

// propose returns the Share and the Gain of an ask to n.
func (m *Machine) propose(n *neighbour) (share, gain float32) {
	c := m.slowness(n)
	switch {
	case m.config.Samples != nil:
		return m.shareBySamples(n), 0
	case m.config.EqualWeights || max(c, 1/c) <= health.SlowRatio:
		return 0.5, 0
	case c < 1:
		return float32(1 / (1 + c)), 0
	}
	slow := 0
	for _, other := range m.neighbours {
		if m.slowness(other) > health.SlowRatio {
			slow++
		}
	}
	fastPerSlow, maxGain := float64(len(m.neighbours)+1-slow)/float64(slow), min(c, m.config.RateCap)
	size := float64(len(m.neighbours) + 1)
	budget := min(budgetPerPeer*size, staleBudget)
	worth := max(min(fastPerSlow, size/4, 1), 1/(c*c)) * maxGain / c
	free := min(fastPerSlow/max(1/budget-1/maxGain, 1e-9), maxGain) // the gain alone provides this much
	gap := n.losses.ratio()
	worth = ramp(gap, midGap, maxGap, ramp(gap, minGap, midGap, worth, max(worth, free)), maxGain)
	weight := max(worth/maxGain, worth/budget-fastPerSlow)
	return float32(weight / (1 + weight)), float32(max(worth/weight, 1))
}

// shareBySamples gives each peer a weight of its samples times its step time, so that its data count by their amount
// alone.
func (m *Machine) shareBySamples(n *neighbour) float32 {
	weight := m.slowness(n) * m.config.Samples.Of(n.name) / m.config.Samples.Of(m.config.Self)
	return float32(weight / (1 + weight))
}

// ramp interpolates from low to high as x goes from lo to hi, on logarithmic scales.
func ramp(x, lo, hi, low, high float64) float64 {
	return low * vec.Exp(min(max(vec.Log(x/lo)/vec.Log(hi/lo), 0), 1)*vec.Log(high/low))
}

// settle returns the fraction of the difference by which this peer moves when it answers p, and its gain.
func (m *Machine) settle(p *promise) (share, gain float32) {
	drift, drifts := m.driftShare(p.from, p.index)
	behind, askerBehind := m.laggards(p)
	switch {
	case m.config.Attackers > 0: // an attacker proposes whatever gives it weight
		return 0.5, 0
	case behind && !askerBehind:
		return 1, 0
	case askerBehind && !behind:
		return 0, 0
	case drifts:
		return drift, 0
	case p.asksByDrift():
	case m.slowness(p.from) > health.SlowRatio: // a slower peer asks when it finishes, and does not enlarge its progress
		share, gain = m.propose(p.from)
		return share / max(gain, 1), 0
	}
	return 1 - p.ask.Share, min(p.ask.Gain, float32(m.config.RateCap))
}

// asksByDrift reports whether the share of an ask may come from driftShare, and so must be granted. The ask has no flag
// for that, because released agents refuse a message with an unknown one.
func (p *promise) asksByDrift() bool {
	return p.from.phase == protocol.PhaseFinishing && p.ask.Share < 0.5
}

// losses compares a neighbour's training loss with this peer's over the same time.
type losses struct {
	delayed     float64 // this peer's, about as old as the neighbour's reports
	own, theirs float64 // moving averages
}

// followLoss records the loss of a block. A slow neighbour's loss is older by its own step, and by the time since its
// model last received this peer's progress.
func (m *Machine) followLoss() {
	age := 0.0
	for _, f := range m.fragments {
		age += float64(m.now.Sub(f.last))
	}
	age = min(age/float64(len(m.fragments))/float64(max(m.blockTime(), 1)), fragment.MaxPeriod)
	for _, n := range m.neighbours {
		n.losses.follow(m.loss, max(2*m.slowness(n), m.slowness(n)+age))
	}
}

// follow records one of this peer's losses, to be compared after a delay in blocks.
func (l *losses) follow(loss float32, delay float64) {
	if l.delayed <= 0 {
		l.delayed = float64(loss)
	}
	l.delayed += (float64(loss) - l.delayed) / max(delay, 1)
}

// sample records a loss that the neighbour reports. Losses that are not positive have no meaningful ratio.
func (l *losses) sample(loss float32) {
	if !(loss > 0 && loss <= math.MaxFloat32 && l.delayed > 0) {
		return
	}
	if l.own == 0 {
		l.own, l.theirs = l.delayed, l.delayed
	}
	l.own += float64((l.delayed - l.own) / lossWindow)
	l.theirs += float64((float64(loss) - l.theirs) / lossWindow)
}

func (l *losses) ratio() float64 {
	if l.own == 0 {
		return 1
	}
	return l.theirs / l.own
}
