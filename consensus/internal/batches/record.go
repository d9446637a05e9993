package batches

import (
	"math/bits"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// This file has the measurements by which a peer divides batches, and decides to stop sharing them.

const (
	// timeWindow is the number of blocks from which a peer takes its times.
	timeWindow = 5
	// wholeWindow is the same for the time of a whole step. An estimate that is too short would end sharing for good.
	wholeWindow = 64
	// maxSpread bounds the factor by which varying step times lengthen the wait.
	maxSpread = 3
	// maxBackoffs bounds how often the wait on slow links grows fourfold.
	maxBackoffs = 3
)

// stepTiming holds the times of the last blocks. Their medians ignore a step that includes an evaluation.
type stepTiming struct {
	fixed, work []protocol.Duration
	wholes      []protocol.Duration // leaves out portions of rows, whose time is not in proportion to their size
}

func (t *stepTiming) add(c protocol.Cost, rows bool) {
	t.fixed = push(t.fixed, c.Fixed, timeWindow)
	t.work = push(t.work, c.Work, timeWindow)
	if !rows {
		t.wholes = push(t.wholes, c.For(1), wholeWindow)
	}
}

func (t *stepTiming) cost() protocol.Cost {
	return protocol.Cost{Fixed: median(t.fixed), Work: median(t.work)}
}

// spread returns the longest recent time over the shortest, between 1 and maxSpread.
func (t *stepTiming) spread() float64 {
	if len(t.work) == 0 {
		return 1
	}
	return min(float64(slices.Max(t.work)+1)/float64(slices.Min(t.work)+1), maxSpread)
}

// whole returns the time of a step on a whole batch, or 0 before the second measurement.
func (t *stepTiming) whole() protocol.Duration {
	if len(t.wholes) < 2 {
		return 0
	}
	return median(t.wholes)
}

func push(times []protocol.Duration, t protocol.Duration, window int) []protocol.Duration {
	return append(times[max(len(times)+1-window, 0):], t)
}

// median returns the lower median, or 0.
func median[T int | protocol.Duration](values []T) T {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

// outcomes has a bit for each of the last 16 divided batches.
type outcomes uint16

func (o *outcomes) add(happened bool) {
	*o <<= 1
	if happened {
		*o |= 1
	}
}

// often reports whether more than half of the bits are set.
func (o *outcomes) often() bool { return bits.OnesCount16(uint16(*o)) > 8 }

// repeated reports whether several bits are set.
func (o *outcomes) repeated() bool { return bits.OnesCount16(uint16(*o)) > 1 }

// backoff lengthens the wait of a peer that must share batches although its links are slow.
type backoff struct {
	count  int
	margin protocol.Duration // the latest result of widen
	quick  int               // successive steps for which the next shorter margin would have been enough
}

func (b *backoff) widen(margin protocol.Duration) protocol.Duration {
	b.margin = margin << (2 * b.count)
	return b.margin
}

func (b *backoff) grow() { *b = backoff{count: min(b.count+1, maxBackoffs)} }

// observe takes the time of a step, and shortens the margin once the links have recovered.
func (b *backoff) observe(took protocol.Duration) {
	b.quick++
	if took > b.margin/4 {
		b.quick = 0
	}
	if b.quick == wholeWindow {
		*b = backoff{count: max(b.count-1, 0)}
	}
}

// record says how sharing has gone since the number of neighbours last changed.
type record struct {
	incomplete outcomes // the average lacked a part of the batch
	slow       outcomes // the step saved less time than the gain would have
	keepsRows  bool     // that was so for rows, and the peer now offers only whole micro-batches
}

// Record is called when a peer with a regular portion of a divided batch ends its wait, which took includes.
func (p *Planner) Record(d protocol.Division, took protocol.Duration, complete bool) {
	p.record.incomplete.add(!complete)
	if p.Forced && p.record.incomplete.repeated() {
		p.backoff.grow()
		p.record.incomplete = 0
	}
	p.backoff.observe(took)
	fastest := d.Count == d.Most
	if whole := p.timing.whole(); whole > 0 && fastest {
		share := float64(took) / float64(whole)
		pays := shard.Grain{Parts: d.Of, Rows: d.Rows}.Pays(share, d.Fraction())
		hasAlternative := !p.noGain || d.Rows && p.layout.MicroBatches > 1
		p.record.slow.add(!pays && (hasAlternative || share >= 1))
	}
	if d.Rows && !p.Forced && p.record.slow.often() && p.layout.MicroBatches > 1 {
		p.record = record{keepsRows: true}
	}
}
