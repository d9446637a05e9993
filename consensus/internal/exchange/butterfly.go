package exchange

import "math/bits"

// pairing is one exchange of a peer in a butterfly.
type pairing struct {
	with  int     // the other peer
	share float32 // of their difference, by which this peer moves
}

// copyShare takes the other peer's values. A share of 1 would mean that this peer lags.
const copyShare = 1 - 1.0/(1<<16)

// butterfly returns the exchanges, in order, after which all peers have their weighted average.
//
// The first 2^k peers are the corners of a hypercube, and exchange along one dimension after the other. Each further
// peer adds its values to a corner before, and copies the result after. The two peers of an exchange differ in one bit,
// so exactly one of them is even.
func butterfly(weights []float64, self int) (all []pairing) {
	corners := 1 << (bits.Len(uint(len(weights))) - 1)
	// merge pairs the groups of the peers that agree with self, and with other, outside the bits of a mask.
	merge := func(other, mask int) pairing {
		var own, theirs float64
		for i, weight := range weights {
			switch i &^ mask {
			case self &^ mask:
				own += weight
			case other &^ mask:
				theirs += weight
			}
		}
		return pairing{other, float32(theirs / (own + theirs))}
	}
	twin := self ^ corners
	hasTwin := twin < len(weights)
	if hasTwin {
		all = append(all, merge(twin, 0))
	}
	if self >= corners {
		return append(all, pairing{twin, copyShare})
	}
	for bit := 1; bit < corners; bit *= 2 {
		all = append(all, merge(self^bit, corners|(bit-1)))
	}
	if hasTwin {
		all = append(all, pairing{twin, 1 - copyShare})
	}
	return all
}

// isEven reports whether a peer's number has an even number of ones.
func isEven(peer int) bool { return bits.OnesCount(uint(peer))%2 == 0 }
