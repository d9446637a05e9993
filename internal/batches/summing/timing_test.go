package summing

import (
	"math"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/stepcost"
)

func TestTheTimeOfAWholeStepFollowsTheSpeedOfTheMachine(t *testing.T) {
	offer := Offer{MicroBatches: 4, Rows: 32, Splits: true}
	half := stepcost.Load{Calls: 2, Parts: 16}
	var times timing
	for _, phase := range []struct {
		name        string
		tasks       int
		isWhole     bool
		work, whole float64 // seconds
	}{
		{"whole micro-batches", 3, true, 1, 2},
		{"rows that take longer than they should", 8, false, 1.5, 2},
		{"half the speed", 3, false, 3, 4},
		{"one more task of whole micro-batches", 1, true, 2, 4},
		{"rows again", 5, false, 3, 4},
		{"the first speed", 3, false, 1.5, 2},
	} {
		for range phase.tasks {
			work := protocol.Second.Times(phase.work)
			now := times.instructed.Add(work)
			times.endTask(now, timedTask{Load: half, work: work}, phase.isWhole, offer)
			times.instructed = now
		}
		got := float64(times.speed(offer).Whole) / float64(protocol.Second)
		if math.Abs(got-phase.whole) > 1e-6 {
			t.Errorf("after %s, a whole step takes %v s, want %v", phase.name, got, phase.whole)
		}
	}
}

func TestAWarmUpIsNoPartOfAWholeStep(t *testing.T) {
	offer := Offer{MicroBatches: 1, Rows: 32, Splits: true}
	var times timing
	train := func(rows int, work protocol.Duration) {
		now := times.instructed.Add(work)
		times.endTask(now, timedTask{Load: stepcost.Load{Calls: 1, Parts: rows}, work: work}, rows == offer.Rows, offer)
		times.instructed = now
	}
	train(32, 9*protocol.Second)
	train(32, 7*protocol.Second)
	for range timeWindow {
		train(16, protocol.Second)
	}
	if got := times.speed(offer).Whole; got != 2*protocol.Second {
		t.Errorf("half a batch takes 1 s, and a whole one %v", got)
	}
}

func TestAWholeStepGrowsWithTheBatchesThatTheLoopAccumulates(t *testing.T) {
	var times timing
	offer := Offer{MicroBatches: 1, Rows: 16, Splits: true}
	for _, step := range []struct{ rows, passes int }{{16, 1}, {16, 1}, {8, 2}, {8, 2}, {8, 2}} {
		work := protocol.Duration(step.rows*step.passes) * partTime
		times.notePasses(step.passes)
		times.endTask(0, timedTask{Load: stepcost.Load{Calls: 1, Parts: step.rows}, work: work}, step.rows == 16, offer)
	}
	if got := times.speed(offer).Whole; got != 32*partTime {
		t.Errorf("a whole step of two batches takes %v", got)
	}
}

func TestATrainerThatReadsLayersGetsFewCalls(t *testing.T) {
	offer := Offer{MicroBatches: 1, Rows: 8, Splits: true}
	lengths := []int{100, 100, 100, 100, 40, 40, 40, 40}
	batch := stepcost.Batch{Parts: 8, Sizes: &stepcost.Sizes{Padded: lengths, Trimmed: lengths}, Usual: 800}
	for _, c := range []struct {
		reading protocol.Duration
		share   float64
		calls   int
	}{{0, stepcost.UsualCallShare, 2}, {3 * protocol.Second, 0.6, 1}} {
		var times timing
		task := timedTask{Load: stepcost.Load{Calls: 1, Parts: 4}, work: 4 * protocol.Second, reading: c.reading}
		times.endTask(times.instructed.Add(task.work), task, false, offer)
		trainer := stepcost.Trainer{MicroBatches: 1, CallShare: times.speed(offer).CallShare}
		calls, _ := trainer.Calls(batch, stepcost.Rows(nil, 0, 8), true)
		if math.Abs(trainer.CallShare-c.share) > 1e-9 || len(calls) != c.calls {
			t.Errorf("after reading for %v, the call share is %v with %d calls, want %v with %d",
				c.reading, trainer.CallShare, len(calls), c.share, c.calls)
		}
	}
}
