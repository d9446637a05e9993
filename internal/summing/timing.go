package summing

import (
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
)

// timing holds the times of a trainer's last tasks. Their medians ignore a step that includes an evaluation.
type timing struct {
	work, fixed []protocol.Duration // see protocol.Cost
	whole       []protocol.Duration // work without tasks of rows, whose time is not in proportion to their size

	instructed protocol.Time
	overhead   protocol.Duration // of the tasks of this step, besides their work
	staleAt    protocol.Time
}

const (
	// timeWindow is the number of tasks from which a peer takes its times.
	timeWindow = 5
	// staleAfter is the idle time after which a peer times a task again, as a multiple of its last one.
	staleAfter = 16
)

func (t *timing) beginStep(now protocol.Time) {
	t.fixed = push(t.fixed, t.overhead+now.Sub(t.instructed))
	t.overhead = 0
}

func (t *timing) endTask(now protocol.Time, work protocol.Duration, task Range, o Offer) {
	if work == 0 {
		return
	}
	if t.instructed >= t.staleAt { // the lower median of two lets one quick task count
		t.work = t.work[max(len(t.work)-1, 0):]
	}
	took := now.Sub(t.instructed)
	t.overhead += max(took-work, 0)
	t.staleAt = now.Add(staleAfter * (took + median(t.fixed)))
	ofBatch := protocol.Duration(min(float64(work)*float64(o.Parts())/float64(task.Count), float64(maxTime)))
	t.work = push(t.work, ofBatch)
	if rows := o.Parts() / o.MicroBatches; task.First%rows == 0 && task.Count%rows == 0 {
		t.whole = push(t.whole, ofBatch)
	}
}

// isStale reports whether the times may be wrong. The first task of a process often includes its warm-up.
func (t *timing) isStale(now protocol.Time) bool { return len(t.work) < 2 || now >= t.staleAt }

// cost returns the fields Cost and Whole of a Status.
func (t *timing) cost() (c protocol.Cost, whole protocol.Duration) {
	if len(t.whole) > 1 {
		whole = median(t.whole)
	}
	if len(t.fixed) > 1 {
		c.Fixed = median(t.fixed)
	}
	c.Work = median(t.work)
	return c, whole
}

func push(times []protocol.Duration, t protocol.Duration) []protocol.Duration {
	return append(times[max(len(times)+1-timeWindow, 0):], min(t, maxTime))
}

// median returns the lower median, or 0.
func median(times []protocol.Duration) protocol.Duration {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[(len(times)-1)/2]
}
