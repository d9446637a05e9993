package stepcost

import (
	"cmp"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
	"github.com/starling-ml/starling/internal/batches/gradient"
)

// Peer is a trainer with its link.
type Peer struct {
	Trainer
	Up, Down float64 // bytes per second; 0: unknown or without a limit
	Busy     bool    // it takes no portion, but needs the sum
	HasRows  bool    // it has taken its rows of the batch in advance, and they count only if it gets a portion
}

func (p Peer) rate() float64 { return min(cmp.Or(p.Up, math.Inf(1)), cmp.Or(p.Down, math.Inf(1))) }

// Step is all that decides the time of a step.
type Step struct {
	Batch    Batch
	Layout   protocol.Layout // that all peers can follow
	Gradient gradient.Shape
	MinBits  gradient.Bits
	Peers    []Peer // not all of them busy
}

// Choice is a way to take a step.
type Choice struct {
	Division
	Bits     gradient.Bits
	Sums     []bool            // by peer: it sums a slice
	Transfer protocol.Duration // after the last trainer has finished
	Copies   protocol.Duration // between a trainer and its agent, with the coding
}

// Time returns that of the step.
func (c Choice) Time() protocol.Duration { return c.Compute() + c.Transfer + c.Copies }

const (
	// A step may take exactMargin times as long to be exact, and widerMargin times for any other wider code. It may
	// always take a little longer, which is less than its noise: slackShare of it, between minSlack and slack.
	exactMargin, widerMargin = 1.03, 1.01
	minSlack, slack          = protocol.Second / 1000, protocol.Second / 20
	slackShare               = 0.02
	// rowsMargin is the factor by which rows must shorten a step. The script was written for whole micro-batches.
	rowsMargin = 1.05
	// slowerLink is the factor between two rates that measurements of equal links do not reach.
	slowerLink = 2
)

// Choose returns the widest code that makes the step nearly as short as any, with the best peers and division for it.
func (s Step) Choose() Choice {
	grain, rates := s.Batch.Parts/s.Layout.MicroBatches, s.rateClasses()
	if !s.Layout.Splits || grain == 1 || s.Batch.Parts > protocol.MaxMicroBatches {
		return widest(s.byWidth(grain, rates))
	}
	best := s.byWidth(1, rates)
	// Nothing but rows would occupy the other peers of a single micro-batch, or measure whether its rows pay.
	if s.Layout.MicroBatches > 1 {
		for i, whole := range s.byWidth(grain, rates) {
			if saved := whole.Time() - best[i].Time(); saved <= best[i].Compute().Times(rowsMargin-1) {
				best[i] = whole
			}
		}
	}
	return widest(best)
}

// byWidth returns the shortest step for each allowed code, from the widest. Each keeps unit parts together.
func (s Step) byWidth(unit int, rates []float64) (best []Choice) {
	var divisions []Division
	for _, least := range rates {
		divisions = append(divisions, s.divideAmong(least, unit))
	}
	for _, bits := range gradient.Widths() {
		if bits < s.MinBits {
			break
		}
		var all []Choice
		for i, d := range divisions {
			all = append(all, s.exchange(d, rates[i:], bits))
		}
		best = append(best, slices.MinFunc(all, byTime))
	}
	return best
}

func widest(byWidth []Choice) Choice {
	shortest := slices.MinFunc(byWidth, byTime).Time()
	noise := min(max(shortest.Times(slackShare), minSlack), slack)
	if exact := byWidth[0]; exact.Time() <= shortest.Times(exactMargin)+noise {
		return exact
	}
	limit := shortest.Times(widerMargin) + noise
	return byWidth[slices.IndexFunc(byWidth, func(c Choice) bool { return c.Time() <= limit })]
}

func byTime(a, b Choice) int { return cmp.Compare(a.Time(), b.Time()) }

// rateClasses returns the rates from which it may pay to use a peer, in rising order. The first includes all peers.
func (s Step) rateClasses() []float64 {
	classes := []float64{0}
	peers := slices.SortedFunc(slices.Values(s.Peers), func(a, b Peer) int { return cmp.Compare(a.rate(), b.rate()) })
	peers = slices.DeleteFunc(peers, func(p Peer) bool { return p.Busy })
	for i, p := range peers[1:] {
		matters := transfer(float64(s.Gradient.Bytes(gradient.Exact)), peers[i].rate()) > slack
		if p.rate() > slowerLink*peers[i].rate() && matters {
			classes = append(classes, p.rate())
		}
	}
	return classes
}

// divideAmong leaves out the peers whose links are below a rate.
func (s Step) divideAmong(least float64, unit int) Division {
	var trainers []Trainer
	for _, p := range s.Peers {
		if p.rate() >= least && !p.Busy {
			trainers = append(trainers, p.Trainer)
		}
	}
	d := divide(s.Batch, unit, trainers)
	for i, p := range s.Peers {
		if p.rate() < least || p.Busy {
			d.Portions = slices.Insert(d.Portions, i, Portion{})
		}
	}
	for i, p := range s.Peers {
		if p.HasRows && s.Batch.Sizes == nil {
			d.include(s.Batch, s.Peers, i)
		}
	}
	return d
}

const (
	// maxSlowdown bounds the time of a shared step, in whole ones, even if one peer has trained nearly all of it.
	maxSlowdown = 1.25
	// gainDelay is the number of steps in which the gain saves nothing after the peers have turned to it. Their first
	// updates are too similar, and they must later average or copy their models.
	gainDelay = 64
)

// Pays reports whether a shared step saves more time than the gain would in the steps that are left, and what it
// expects of a step with the gain. Times are in whole steps of the fastest peer. A batch with too few micro-batches for
// the peers is small, so the gain saves more.
func Pays(d protocol.Division, microBatches, peers int, took float64, left uint64) (pays bool, withGain float64) {
	isSmall := d.Rows && !shard.Grain{Parts: microBatches}.Occupies(peers)
	grain, portion := shard.Grain{Parts: d.Of, Rows: isSmall}, float64(d.Most)/float64(d.Of)
	withGain = grain.GainTime(portion)
	delayed := min(gainDelay/float64(max(left, 1)), 1) // the share of those steps
	isGainTooLate := took <= withGain+float64(delayed*(1-withGain))
	return isGainTooLate || took <= maxSlowdown && grain.Pays(took, portion), withGain
}
