// Package ledger transfers conserved quantities over a lossy link by running sums (R-FAST, 2307.11617; Hendrickx and
// Tsitsiklis 2018). Push-sum and asynchronous gradient tracking use it.
//
// Every estimate carries the sum of all deltas since the last acknowledged one, so the next message makes up for a
// lost or reordered one. Estimate.Base is the sequence number at which the sum starts, and Estimate.Answer is the
// acknowledgement. To bound memory, both ends prefer to remember sequence numbers that are multiples of large powers
// of two. A sender therefore still knows the number that the receiver acknowledges.
package ledger

import (
	"math/bits"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

// Ledger is one end of a link. The zero value is ready to use.
type Ledger struct {
	Pending   Delta  // push-sum: received and not yet mixed
	LastRound uint64 // push-sum: local round in which the last estimate arrived

	given   []Delta // unacknowledged, oldest first; adjacent ones may be merged
	weights []Delta // the same without vectors, merged only beyond maxWeights
	base    uint64  // newest acknowledged sequence number
	sent    uint64  // newest sequence number that has left this peer

	taken []Delta // received sums that may be acknowledged, oldest first, then the newest sum
	from  uint64  // base of those sums
	seen  uint64  // newest sequence number counted
}

// Delta is a transferred quantity, or a sum of them.
type Delta struct {
	Vector []float32 // nil: zero
	Weight float64

	seq   uint64  // of the first estimate that carries all of it
	scale float64 // largest weight from which it was computed, which determines its rounding error
}

const (
	maxDeltas    = 8 // beyond it, two deltas are merged
	latestDeltas = 3 // are never merged, so that a leaving peer can acknowledge any of them
	maxWeights   = 1024

	// minChange is the relative difference between two float32 sums below which rounding dominates. A smaller
	// delta is counted once later ones have added to it.
	minChange = 1e-3
)

// Open returns an empty ledger whose sums start after sequence number seq.
func Open(seq, round uint64) Ledger { return Ledger{base: seq, LastRound: round} }

// Unused reports whether the ledger has transferred nothing and starts at sequence number 0.
func (l *Ledger) Unused() bool { return l.base == 0 && l.seen == 0 && l.given == nil }

// Give records a delta that estimate seq is the first to carry.
func (l *Ledger) Give(seq uint64, vector []float32, weight float64) {
	l.given = append(l.given, Delta{seq: seq, Vector: vector, Weight: weight})
	if l.weights = append(l.weights, Delta{seq: seq, Weight: weight}); len(l.weights) > maxWeights {
		l.weights[1].Weight += l.weights[0].Weight
		l.weights = l.weights[1:]
	}
	if len(l.given) <= maxDeltas {
		return
	}
	lowest := 0
	for i, d := range l.given[:maxDeltas-latestDeltas] {
		if d.rank() < l.given[lowest].rank() {
			lowest = i
		}
	}
	l.given[lowest+1].Add(l.given[lowest])
	l.given = slices.Delete(l.given, lowest, lowest+1)
}

// Attach returns e with the unacknowledged sum and this end's acknowledgement.
func (l *Ledger) Attach(e protocol.Estimate) protocol.Estimate {
	sum := l.since(0)
	e.Base, e.Answer, e.Weight, e.Extra = l.base, l.from, sum.Weight, sum.Vector
	highest := -1
	for _, d := range l.taken {
		if d.rank() > highest {
			highest, e.Answer = d.rank(), d.seq
		}
	}
	if e.Last {
		e.Answer = l.seen
	}
	return e
}

// MarkSent records that estimate seq has left this peer.
func (l *Ledger) MarkSent(seq uint64) { l.sent = max(l.sent, seq) }

// Unsent returns the sum of the deltas that have not left this peer.
func (l *Ledger) Unsent() Delta { return l.since(l.sent) }

// Acknowledge drops the deltas up to seq.
func (l *Ledger) Acknowledge(seq uint64) {
	if i := index(l.given, seq); i >= 0 {
		l.base, l.given = seq, slices.Delete(l.given, 0, i+1) // reslicing would keep their vectors alive
		l.weights = slices.DeleteFunc(l.weights, func(d Delta) bool { return d.seq <= seq })
	}
}

// Close empties the ledger and returns what a leaving peer has not counted; it has counted the deltas up to seq.
func (l *Ledger) Close(seq uint64) Delta {
	rest := l.since(seq)
	*l = Ledger{}
	return rest
}

// Merged reports whether deltas before and after seq were merged, so that Close(seq) would be approximate.
func (l *Ledger) Merged(seq uint64) bool { return l.base < seq && index(l.given, seq) < 0 }

// since returns the sum of the deltas after seq. A merged delta that spans seq is split by weight.
func (l *Ledger) since(seq uint64) Delta {
	var sum Delta
	previous := l.base
	for _, d := range l.given {
		if d.seq > seq {
			if previous < seq {
				d = d.limit(l.weightBetween(seq, d.seq))
			}
			sum.Add(d)
		}
		previous = d.seq
	}
	return sum
}

func (l *Ledger) weightBetween(after, until uint64) float64 {
	sum := 0.0
	for _, d := range l.weights {
		if after < d.seq && d.seq <= until {
			sum += d.Weight
		}
	}
	return sum
}

// Take returns the part of e's sum that was not counted before, or the reason why it counts nothing. If the change
// of a last estimate is within rounding error, Take returns only its weight, which is a float64.
func (l *Ledger) Take(e protocol.Estimate) (Delta, string) {
	if e.Seq <= l.seen {
		return Delta{}, protocol.ReasonOldEstimate
	}
	l.Acknowledge(e.Answer)
	if e.Base != l.from {
		if e.Base < l.from && index(l.taken, e.Base) < 0 {
			return Delta{}, protocol.ReasonNoBase
		}
		l.rebase(e.Base)
	}
	sum := Delta{seq: e.Seq, Vector: e.Extra, Weight: e.Weight, scale: e.Weight}
	added := sum
	if last := len(l.taken) - 1; last >= 0 {
		added = sum.minus(l.taken[last])
	}
	if added.Weight < minChange*added.scale {
		if !e.Last {
			return Delta{}, "change is within rounding error"
		}
		added = Delta{Weight: max(added.Weight, 0)}
	}
	l.remember(sum)
	l.seen = e.Seq
	return added, ""
}

// remember appends a received sum. An earlier sum is kept only if it outranks all older ones, since Attach
// acknowledges no other.
func (l *Ledger) remember(sum Delta) {
	highest, kept := -1, make([]Delta, 0, len(l.taken)+1)
	for _, d := range l.taken {
		if d.rank() > highest {
			highest, kept = d.rank(), append(kept, d)
		}
	}
	l.taken = append(kept, sum)
}

// rebase makes the received sums relative to base. An unknown base means that one end has reopened its ledger.
func (l *Ledger) rebase(base uint64) {
	var kept []Delta
	if i := index(l.taken, base); i >= 0 {
		for _, d := range l.taken[i+1:] {
			kept = append(kept, d.minus(l.taken[i]))
		}
	}
	l.taken, l.from = kept, base
}

func index(deltas []Delta, seq uint64) int {
	return slices.IndexFunc(deltas, func(d Delta) bool { return d.seq == seq })
}

// Add adds the vector and the weight of other to d.
func (d *Delta) Add(other Delta) {
	d.Vector = vec.Plus(d.Vector, other.Vector)
	d.Weight += other.Weight
}

// rank is higher for sequence numbers that are remembered longer.
func (d Delta) rank() int { return bits.TrailingZeros64(d.seq) }

// limit returns d scaled down to at most the given weight.
func (d Delta) limit(weight float64) Delta {
	if weight < d.Weight {
		if d.Vector != nil {
			d.Vector = vec.Scaled(float32(weight/d.Weight), d.Vector)
		}
		d.Weight = weight
	}
	return d
}

func (d Delta) minus(earlier Delta) Delta {
	d.Weight -= earlier.Weight
	d.scale = max(d.scale, earlier.scale)
	if earlier.Vector != nil {
		if d.Vector == nil {
			d.Vector = make([]float32, len(earlier.Vector))
		}
		d.Vector = vec.Difference(1, earlier.Vector, d.Vector)
	}
	return d
}
