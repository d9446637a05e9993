package consensus

import (
	"math"
	"slices"

	"github.com/starling-ml/starling/vec"
)

// proportion is how many times as large as anything here a parameter may be. Honest peers of one run start alike and
// mix: they stay within 2, and within 25 where the steps of slow ones are enlarged (adpsgd). A peer whose training
// explodes is beyond it after a block or two, and one such estimate in an average is worse than none.
const proportion = 100

// gauge notes how large the largest parameter of this peer is: at least 1, because young models have next to
// nothing.
func (m *Machine) gauge(x []float32) { m.size = max(1, vec.Peak(x)) }

// most is how large a parameter may be. A newcomer has nothing to compare with: see credible.
func (m *Machine) most() float32 {
	if m.join {
		return math.MaxFloat32
	}
	return min(math.MaxFloat32, proportion*m.size)
}

// diagnose tells what is wrong with parameters that are not within bounds.
func diagnose(x []float32) (reason string, peak float32) {
	if peak = vec.Peak(x); peak <= math.MaxFloat32 {
		return Exploded, peak
	}
	return NotFinite, peak
}

// looksWithin is vec.Within on as much of an estimate as distances are measured on. What explodes does so in all
// layers, the wire lets nothing through that is not finite, and the sender has looked at every parameter: reading
// all of them once more would double the cost of a mix.
func looksWithin(x []float32, limit float32) bool {
	if len(x) <= sampled {
		return vec.Within(x, limit)
	}
	pieces := sampled / piece
	stride := (len(x) - piece) / (pieces - 1)
	for i := range pieces {
		if !vec.Within(x[i*stride:i*stride+piece], limit) {
			return false
		}
	}
	return true
}

// spoiled tells whether an estimate is poison. Whoever sent it is to be put out, once: it would be waited for, and
// nothing that it says can be taken.
func (m *Machine) spoiled(n *neighbour, e Estimate) bool {
	for _, x := range [][]float32{e.Params, e.Extra} {
		if looksWithin(x, m.most()) {
			continue
		}
		if !n.expelled {
			n.expelled = true
			reason, peak := diagnose(x)
			m.emit(Expel{Peer: n.name, Seq: e.Seq, Reason: reason, Value: peak, Usual: m.size})
		}
		return true
	}
	return false
}

// credible returns the estimates that a newcomer may average: those in proportion to the one in the middle.
func credible(inputs [][]float32) [][]float32 {
	peaks := make([]float32, len(inputs))
	for i, input := range inputs {
		peaks[i] = vec.Peak(input)
	}
	usual := max(1, slices.Sorted(slices.Values(peaks))[(len(peaks)-1)/2])
	var kept [][]float32
	for i, input := range inputs {
		if peaks[i] <= proportion*usual {
			kept = append(kept, input)
		}
	}
	return kept
}
