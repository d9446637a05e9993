package shard

import (
	"fmt"

	"github.com/starling-ml/starling/consensus/protocol"
)

// Grain is the way in which peers cut a batch.
type Grain struct {
	Parts int
	Rows  bool // each part is a row, and not one or more micro-batches
}

// Of the time that an ideal division of a step would save, the gain saves about these shares. Jobs that accumulate
// micro-batches have large batches. For four peers, the shares stand for speed-ups of 1.6 and 2.8.
const largeBatchSaving, smallBatchSaving = 0.5, 0.85

// maxJudged is the largest portion whose step must save time. Beyond it, noise hides the saving.
const maxJudged = 0.75

// Common returns the layout that two trainers can both follow, or else why they cannot share a batch.
func Common(own, other protocol.Layout) (_ protocol.Layout, obstacle string) {
	switch known := own.Rows > 0 && other.Rows > 0; {
	case known && own.Rows != other.Rows:
		return own, fmt.Sprintf("a step has %d rows here and %d at a neighbour", own.Rows, other.Rows)
	case !known && own.MicroBatches != other.MicroBatches:
		return own, fmt.Sprintf("a step has %d micro-batches here and %d at a neighbour",
			own.MicroBatches, other.MicroBatches)
	}
	own.MicroBatches = gcd(own.MicroBatches, other.MicroBatches)
	own.Splits = own.Splits && other.Splits
	return own, ""
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// Cut returns the grain for a number of peers, or else why they should use the gain. It prefers micro-batches, because
// fewer rows do not shorten a step on every device.
func Cut(l protocol.Layout, peers int) (_ Grain, obstacle string) {
	suffices := saves(1/float64(l.MicroBatches), 1/float64(peers), smallBatchSaving)
	g := Grain{Parts: l.MicroBatches}
	if !suffices && l.Splits && l.Rows > g.Parts && l.Rows <= protocol.MaxMicroBatches {
		g = Grain{Parts: l.Rows, Rows: true}
	}
	if suffices || g.Parts > 1 {
		return g, ""
	}
	return Grain{}, fmt.Sprintf("a step has only %v for %d peers", g, peers)
}

// Occupies reports whether the batch has enough parts for a number of peers. Otherwise the gain saves more time.
func (g Grain) Occupies(peers int) bool {
	return 2*g.Parts > peers || saves(1/float64(g.Parts), 1/float64(peers), smallBatchSaving)
}

// Pays reports whether a shared step has saved more time than the gain would have. took is its time with the exchange,
// as a fraction of a whole step at the fastest peer, and portion is that peer's fraction of the batch.
func (g Grain) Pays(took, portion float64) bool {
	return portion > maxJudged || saves(took, portion, g.saving())
}

// GainTime returns the time that Pays expects of the gain, as a fraction of one machine's.
func (g Grain) GainTime(portion float64) float64 { return 1 - float64(g.saving()*(1-portion)) }

func (g Grain) saving() float64 {
	if g.Rows {
		return smallBatchSaving
	}
	return largeBatchSaving
}

// saves reports whether a time saves a share of what the ideal time would. Both are fractions of a whole step.
func saves(time, ideal, share float64) bool { return 1-time >= share*(1-ideal) }

// String returns the number of parts with their unit.
func (g Grain) String() string {
	switch {
	case g.Rows:
		return fmt.Sprintf("%d rows", g.Parts)
	case g.Parts == 1:
		return "1 micro-batch"
	}
	return fmt.Sprintf("%d micro-batches", g.Parts)
}
