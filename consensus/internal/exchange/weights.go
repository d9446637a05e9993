package exchange

import (
	"math"

	"github.com/starling-ml/starling/vec"
)

// Exchanges keep a weighted mean of the models, which advances at the weighted mean of the peers' speeds. A peer that
// is c times slower has the weight c^-power. With the same data everywhere, the power is high, so that a straggler
// does not hold the others back. It falls as the straggler's training loss exceeds its neighbour's, which shows that
// the model lacks its data. At -1, the data of both peers count equally.
const (
	maxPower, minPower = 4, -1
	// The power falls between these ratios of the two losses.
	minGap, maxGap = 1.2, 2.5
	// stepNoise is the ratio of step times up to which two peers count as equally fast.
	stepNoise = 1.1
	// lossWindow is the number of a neighbour's reports over which the losses are compared.
	lossWindow = 8
)

// shareFor returns the fraction of the difference by which this peer moves towards n, which moves by the rest.
func (m *Machine) shareFor(n *neighbour, behind, otherBehind bool) float32 {
	switch {
	case m.config.Attackers > 0: // an attacker reports whatever gives it weight
		return 0.5
	case behind && !otherBehind:
		return 1
	case otherBehind && !behind:
		return 0
	case m.config.EqualWeights:
		return 0.5
	}
	slowness, gap := m.slowness(n), n.losses.ratio()
	if slowness < 1 {
		return float32(1 / (1 + m.slowWeight(1/slowness, 1/gap)))
	}
	return float32(1 - 1/(1+m.slowWeight(slowness, gap)))
}

// slowWeight returns the weight of the slower of two peers relative to the faster.
func (m *Machine) slowWeight(slowness, gap float64) float64 {
	skew := min(max(vec.Log(gap/minGap)/vec.Log(maxGap/minGap), 0), 1)
	power := maxPower + float64(skew*(minPower-maxPower))
	return min(vec.Exp(-power*vec.Log(max(slowness/stepNoise, 1))), m.config.RateCap)
}

// losses compares a neighbour's training loss with this peer's over the same time.
type losses struct {
	delayed     float64 // this peer's, about as old as the neighbour's reports
	own, theirs float64 // moving averages
}

// follow records the loss of one of this peer's blocks.
func (l *losses) follow(loss float32, slowness float64) {
	if l.delayed <= 0 {
		l.delayed = float64(loss)
	}
	l.delayed += (float64(loss) - l.delayed) / max(2*slowness, 1)
}

// sample records a loss that the neighbour reports. Losses that are not positive have no meaningful ratio.
func (l *losses) sample(loss float32) {
	if !(loss > 0 && loss <= math.MaxFloat32 && l.delayed > 0) {
		return
	}
	if l.own == 0 {
		l.own, l.theirs = l.delayed, l.delayed
	}
	l.own += (l.delayed - l.own) / lossWindow
	l.theirs += (float64(loss) - l.theirs) / lossWindow
}

func (l *losses) ratio() float64 {
	if l.own == 0 {
		return 1
	}
	return l.theirs / l.own
}
