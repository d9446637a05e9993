package recipe

import (
	"math/bits"
	"slices"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/policy"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/consensus/shard"
)

// This file has the measurements by which a peer divides batches, and decides to stop sharing them.

const (
	// timeWindow is the number of blocks from which a peer takes its times.
	timeWindow = 5
	// maxPatience bounds the wait on slow links under SharedBatches.
	maxPatience = 64
)

// stepTiming holds the times of the last timeWindow blocks. Their medians ignore a step that includes an evaluation.
type stepTiming struct {
	fixed, work []protocol.Duration
	wholes      []protocol.Duration // leaves out portions of rows, whose time is not in proportion to their size
}

func (t *stepTiming) add(c protocol.Cost, rows bool) {
	t.fixed = policy.Push(t.fixed, c.Fixed, timeWindow)
	t.work = policy.Push(t.work, c.Work, timeWindow)
	if !rows {
		t.wholes = policy.Push(t.wholes, c.For(1), timeWindow)
	}
}

func (t *stepTiming) cost() protocol.Cost {
	return protocol.Cost{Fixed: medianTime(t.fixed), Work: medianTime(t.work)}
}

// whole returns the time of a step on a whole batch, or 0 before the second measurement.
func (t *stepTiming) whole() protocol.Duration {
	if len(t.wholes) < 2 {
		return 0
	}
	return medianTime(t.wholes)
}

func medianTime(times []protocol.Duration) protocol.Duration {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[(len(times)-1)/2]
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

// sharingRecord says how sharing has gone since the number of neighbours last changed.
type sharingRecord struct {
	neighbours int
	incomplete outcomes // the average lacked a part of the batch
	slow       outcomes // the step saved less time than the gain would have
}

// recordOutcome is called when a peer closes the round of a divided batch.
func (s *sharing) recordOutcome(m *engine.Machine, complete bool) {
	s.record.incomplete.add(!complete)
	if s.forced && s.record.incomplete.often() {
		s.patience = min(4*s.patience, maxPatience)
		s.record.incomplete = 0
	}
	r := &s.round
	fastest := r.Count == r.Most
	if whole := s.timing.whole(); whole > 0 && fastest {
		took := float64(m.Now().Sub(m.Block().Began)) / float64(whole)
		s.record.slow.add(!shard.Grain{Parts: r.Of, Rows: r.Rows}.Pays(took, r.Fraction()))
	}
}
