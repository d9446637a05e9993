package summing

import (
	"cmp"
	"math"
	"slices"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

// timing holds the times of a trainer's last tasks. Their medians ignore a step that includes an evaluation.
type timing struct {
	tasks     []timedTask
	recent    int                 // the number of last tasks that show the trainer's current speed
	fixed     []protocol.Duration // see protocol.Cost
	coding    []protocol.Duration // see Speed
	own       []protocol.Duration // likewise
	whole     []timedTask         // of whole micro-batches
	next      []timedTask         // the first tasks after the last of those; see slowdown
	lone      []protocol.Duration // see Submit
	callShare float64             // see stepcost.Trainer; 0: not measured

	passes int // the most that a step has had; see Submit

	usual   float64 // see stepcost.Batch
	batches int     // in that mean
	varies  bool    // they have differed in size

	instructed protocol.Time
	overhead   protocol.Duration // of the tasks of this step, besides their work
	staleAt    protocol.Time
}

type timedTask struct {
	stepcost.Load
	work    protocol.Duration
	sending protocol.Duration // its gradient, until Submit
	reading protocol.Duration // see Submit
}

const (
	// A peer takes its speed from timeWindow tasks, and what changes less from shapeWindow.
	timeWindow, shapeWindow = 5, 32
	// staleAfter is the idle time after which a peer times a task again, as a multiple of its last one.
	staleAfter = 16
	// A call share replaces the current one only if its misfit is less than betterFit times as large.
	betterFit = 0.9
)

func (t *timing) beginStep(now protocol.Time, b Begin) {
	besidesWork := min(max(t.overhead+now.Sub(t.instructed), 0), maxTime)
	coding := min(max(b.Copies, 0), besidesWork)
	t.fixed = push(t.fixed, besidesWork-coding, timeWindow)
	t.coding = push(t.coding, coding, timeWindow)
	t.own = push(t.own, min(max(b.Own, 0), besidesWork), timeWindow)
	t.overhead = 0
}

func (t *timing) addBatch(sizes *stepcost.Sizes) {
	tokens := float64(sizes.Total())
	t.varies = t.varies || t.batches > 0 && tokens != t.usual
	t.batches = min(t.batches+1, shapeWindow)
	t.usual += (tokens - t.usual) / float64(t.batches)
}

func (t *timing) endTask(now protocol.Time, task timedTask, isWhole bool, o Offer) {
	if task.work == 0 {
		return
	}
	if t.instructed >= t.staleAt { // the lower median of two lets one quick task count
		t.recent = min(t.recent, 1)
	}
	took := now.Sub(t.instructed)
	t.overhead += max(took-task.work, 0)
	t.staleAt = now.Add(staleAfter * (took + median(t.fixed)))
	if isWhole {
		t.addWhole(task, o)
	} else if len(t.next) < timeWindow {
		t.next = append(t.next, task)
	}
	t.tasks = push(t.tasks, task, shapeWindow)
	t.recent = min(t.recent+1, timeWindow)
	t.fitCallShare(o)
}

func (t *timing) addLone(work protocol.Duration) {
	if work > 0 {
		t.lone = push(t.lone, min(work, maxTime), judgedSteps)
	}
}

// notePasses lengthens the earlier tasks if the loop accumulates more batches than ever, as it may during a warm-up.
func (t *timing) notePasses(passes int) {
	if t.passes > 0 && passes > t.passes {
		for _, tasks := range [][]timedTask{t.tasks, t.whole, t.next} {
			for i, task := range tasks {
				tasks[i].work = boundedTime(float64(task.work) * float64(passes) / float64(t.passes))
			}
		}
	}
	t.passes = max(t.passes, passes)
}

// meanWork is medianWork for a loop that divides calls. Its steps may differ widely, as those of a GAN's two models do.
func (t *timing) meanWork(o Offer) protocol.Duration {
	return mean(t.worksOf(t.tasks[max(len(t.tasks)-judgedSteps, 0):], t.callShare, o))
}

// addWhole first converts the earlier tasks of whole micro-batches to the trainer's current speed.
func (t *timing) addWhole(task timedTask, o Offer) {
	slowdown := t.slowdown(o)
	for i, earlier := range t.whole {
		t.whole[i].work = boundedTime(float64(earlier.work) * slowdown)
	}
	t.whole = push(t.whole, task, timeWindow)
	t.next = nil
}

// slowdown returns how many times slower the trainer is than at its last task of whole micro-batches. Peers that divide
// rows may never have such a task again, while their machines get hot or busy.
func (t *timing) slowdown(o Offer) float64 {
	if len(t.next) < timeWindow {
		return 1
	}
	return float64(t.medianWork(t.recentTasks(), t.callShare, o)) / float64(t.medianWork(t.next, t.callShare, o))
}

func (t *timing) recentTasks() []timedTask { return t.tasks[len(t.tasks)-t.recent:] }

// fitCallShare finds the share under which consecutive tasks imply the most similar speeds. Unlike a regression, that
// is hardly affected when the speed changes.
func (t *timing) fitCallShare(o Offer) {
	reading := t.readingShare(o)
	t.callShare = max(cmp.Or(t.callShare, stepcost.UsualCallShare), reading)
	tasks := t.tasks
	if len(tasks) > 2 { // see isStale
		tasks = tasks[1:]
	}
	misfit := func(share float64) (sum float64) {
		for i := 1; i < len(tasks); i++ {
			if tasks[i-1].Load != tasks[i].Load {
				a, b := float64(t.workOf(tasks[i-1], share, o)), float64(t.workOf(tasks[i], share, o))
				sum += math.Abs(a-b) / (a + b)
			}
		}
		return sum
	}
	const rounding = 1e-3
	least := float64(betterFit*misfit(t.callShare)) - rounding
	for _, share := range []float64{0.01, 0.05, 0.1, 0.2, 0.35, 0.5, 0.65, 0.8, stepcost.MaxCallShare} {
		if sum := misfit(share); sum < least && share >= reading {
			least = sum
			t.callShare = share
		}
	}
}

// readingShare returns the share of a usual batch's time in which the trainer reads layers. Each call reads them all,
// whatever its size, so the call share is at least that.
func (t *timing) readingShare(o Offer) float64 {
	bySize := stepcost.Trainer{MicroBatches: o.MicroBatches}
	var shares []float64
	for _, task := range t.recentTasks() {
		size := bySize.Share(stepcost.Batch{Parts: o.Parts(), Usual: t.usual}, task.Load)
		fixed := float64(task.reading) * float64(o.MicroBatches) / float64(max(task.Calls, 1))
		if fixed > 0 && size > 0 {
			shares = append(shares, fixed/(fixed+float64(task.work-task.reading)/size))
		}
	}
	return min(median(shares), stepcost.MaxCallShare)
}

// workOf returns the time of a usual batch that a task implies.
func (t *timing) workOf(task timedTask, callShare float64, o Offer) protocol.Duration {
	trainer := stepcost.Trainer{MicroBatches: o.MicroBatches, CallShare: callShare}
	share := trainer.Share(stepcost.Batch{Parts: o.Parts(), Usual: t.usual}, task.Load)
	return boundedTime(float64(task.work) / share)
}

// boundedTime returns a duration that is positive, and that other peers accept.
func boundedTime(d float64) protocol.Duration {
	return protocol.Duration(max(min(d, float64(maxTime)), 1))
}

// overlap returns stepcost.Trainer.Overlap.
func (t *timing) overlap(o Offer) float64 {
	trainer := stepcost.Trainer{MicroBatches: o.MicroBatches, CallShare: t.callShare}
	var shares []float64
	for _, task := range t.recentTasks() {
		lastCall := task.work.Times(trainer.LastCall(stepcost.Batch{Parts: o.Parts(), Usual: t.usual}, task.Load))
		shares = append(shares, min(float64(task.sending)/float64(max(lastCall, 1)), 1))
	}
	return median(shares)
}

// isStale reports whether the times may be wrong. The first task of a process often includes its warm-up.
func (t *timing) isStale(now protocol.Time) bool { return t.recent < 2 || now >= t.staleAt }

// medianWork returns the time of a usual batch that some tasks imply.
func (t *timing) medianWork(tasks []timedTask, callShare float64, o Offer) protocol.Duration {
	return median(t.worksOf(tasks, callShare, o))
}

func (t *timing) worksOf(tasks []timedTask, callShare float64, o Offer) (times []protocol.Duration) {
	for _, task := range tasks {
		times = append(times, t.workOf(task, callShare, o))
	}
	return times
}

func (t *timing) speed(o Offer) Speed {
	s := Speed{CallShare: t.callShare, Overlap: t.overlap(o)}
	if len(t.fixed) > 1 {
		s.Cost.Fixed = median(t.fixed)
		s.Coding = median(t.coding)
		s.Own = median(t.own)
	}
	if o.Calls {
		s.Cost.Work = t.meanWork(o)
		s.Whole = mean(t.lone)
		return s
	}
	s.Cost.Work = t.medianWork(t.recentTasks(), t.callShare, o)
	switch {
	case t.varies && len(t.tasks) > 1: // the call share is then measured all the time
		s.Whole = s.Cost.Work
	case len(t.whole) > 1:
		measured := boundedTime(float64(t.medianWork(t.whole, t.callShare, o)) * t.slowdown(o))
		withFreeCalls := t.medianWork(t.recentTasks(), 0, o) // only a warm-up makes a whole batch longer than this
		s.Whole = min(measured, withFreeCalls)
	}
	return s
}

// push appends an item, and keeps only the last ones.
func push[T any](items []T, item T, window int) []T {
	return append(items[max(len(items)+1-window, 0):], item)
}

// mean returns 0 for no times.
func mean(times []protocol.Duration) (sum protocol.Duration) {
	for _, time := range times {
		sum += time
	}
	return sum / protocol.Duration(max(len(times), 1))
}

// median returns the lower median, or 0.
func median[T cmp.Ordered](values []T) (middle T) {
	if len(values) == 0 {
		return middle
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}
