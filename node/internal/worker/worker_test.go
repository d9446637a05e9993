package worker

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/train"
	"github.com/starling-ml/starling/train/pace"
)

// countingTrainer adds 1 to the first parameter; the gate, if any, holds every step.
type countingTrainer struct {
	gate chan struct{}
	fail error
	loss float32
}

func (c *countingTrainer) Step(params []float32) (float32, error) {
	if c.gate != nil {
		<-c.gate
	}
	params[0]++
	return c.loss, c.fail
}

func (c *countingTrainer) State() ([]byte, error) { return []byte("state"), nil }

func (c *countingTrainer) Restore([]byte) error { return nil }

func TestBlockTrainsACopy(t *testing.T) {
	t.Parallel()
	w := newWorker(t, &countingTrainer{loss: 0.5}, nil)
	go w.Run()
	start := []float32{7}
	w.Submit(consensus.Train{Block: 3, Params: start, Steps: 5})
	r := <-w.results
	if r.Block != 3 || r.Steps != 5 || r.Params[0] != 12 || r.Loss != 0.5 || r.Err != nil || start[0] != 7 {
		t.Errorf("result %+v, start %v", r, start)
	}
	w.Halt()
	if _, open := <-w.results; open {
		t.Error("a halted worker has results")
	}
}

// sharingTrainer records the calls of Share.
type sharingTrainer struct {
	countingTrainer
	told []train.Part
}

func (s *sharingTrainer) Share(p train.Part) { s.told = append(s.told, p) }

// The trainer gets its share before each block, and paced step time scales with the batch size.
func TestBlockWithShare(t *testing.T) {
	t.Parallel()
	clock, err := pace.NewClock(pace.Distribution{Step: 10 * time.Millisecond}, seed.Stream(1, "pace"))
	if err != nil {
		t.Fatal(err)
	}
	trainer := &sharingTrainer{}
	w := newWorker(t, trainer, clock)
	go w.Run()
	share := consensus.Share{From: .5, Size: .25, Batch: .5}
	w.Submit(consensus.Train{Block: 1, Params: []float32{0}, Steps: 2, Share: share})
	r := <-w.results
	if r.Scheduled != 10*time.Millisecond {
		t.Errorf("two steps of half a batch were to take %v", r.Scheduled)
	}
	if len(trainer.told) != 1 || !reflect.DeepEqual(trainer.told[0], train.Part(share)) {
		t.Errorf("the trainer was told %v", trainer.told)
	}
	w.Halt()
	<-w.results
}

func TestHaltCutsBlockShort(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	w := newWorker(t, &countingTrainer{gate: gate}, nil)
	go w.Run()
	w.Submit(consensus.Train{Block: 1, Params: []float32{0}, Steps: 1000})
	gate <- struct{}{}
	gate <- struct{}{} // the second step runs
	w.halted.Store(true)
	select {
	case gate <- struct{}{}: // the third had begun
	case <-w.results:
		t.Fatal("the result came before it was asked for")
	default:
	}
	close(gate)
	r := <-w.results
	if r.Steps < 2 || r.Steps > 4 || r.Params[0] != float32(r.Steps) {
		t.Errorf("%d steps with parameters %v", r.Steps, r.Params)
	}
	w.Halt()
	<-w.results
}

func TestSubmitNeverBlocks(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	w := newWorker(t, &countingTrainer{gate: gate}, nil)
	go w.Run()
	for block := uint64(1); block <= 20; block++ { // the first step is blocked
		w.Submit(consensus.Train{Block: block, Params: []float32{float32(block)}, Steps: 1})
		if block < 20 {
			w.Cancel(block)
		}
	}
	close(gate)
	if r := <-w.results; r.Block != 20 || r.Params[0] != 21 {
		t.Errorf("the block that was not cancelled gave %+v", r)
	}
	w.Halt()
	<-w.results
}

// hourly returns a clock with one-hour steps.
func hourly(t *testing.T) *pace.Clock {
	t.Helper()
	clock, err := pace.NewClock(pace.Distribution{Step: time.Hour}, seed.Stream(1))
	if err != nil {
		t.Fatal(err)
	}
	return clock
}

func TestCancelWakesPacedWorker(t *testing.T) {
	t.Parallel()
	w := newWorker(t, &countingTrainer{}, hourly(t))
	go w.Run()
	w.Submit(consensus.Train{Block: 1, Params: []float32{0}, Steps: 2})
	w.Cancel(1)
	w.Submit(consensus.Train{Block: 2, Params: []float32{5}, Steps: 2})
	for len(w.jobs) > 0 { // it took the second one
		time.Sleep(time.Millisecond)
	}
	w.Halt()
	if r := <-w.results; r.Block != 2 || r.Steps > 1 {
		t.Errorf("the block that was cut short gave %+v", r)
	}
	<-w.results
}

func TestPacedBlockDuration(t *testing.T) {
	t.Parallel()
	clock, err := pace.NewClock(pace.Distribution{Step: time.Millisecond}, seed.Stream(1))
	if err != nil {
		t.Fatal(err)
	}
	w := newWorker(t, &countingTrainer{}, clock)
	began := time.Now()
	r := w.lend().runBlock(w, consensus.Train{Block: 1, Params: []float32{0}, Steps: 4})
	if r.Scheduled != 4*time.Millisecond || r.Took() != r.Scheduled+r.Late || time.Since(began) < r.Took() {
		t.Errorf("asked %s, late %s, took %s", r.Scheduled, r.Late, r.Took())
	}
}

// slowTrainer sleeps in every step.
type slowTrainer struct {
	countingTrainer
	step time.Duration
}

func (s *slowTrainer) Step(params []float32) (float32, error) {
	time.Sleep(s.step)
	return s.countingTrainer.Step(params)
}

func TestOverrunIsCounted(t *testing.T) {
	t.Parallel()
	clock, err := pace.NewClock(pace.Distribution{Step: 2 * time.Millisecond}, seed.Stream(1))
	if err != nil {
		t.Fatal(err)
	}
	w := newWorker(t, &slowTrainer{step: 3 * time.Millisecond}, clock)
	r := w.lend().runBlock(w, consensus.Train{Block: 1, Params: []float32{0}, Steps: 8})
	if r.Scheduled != 16*time.Millisecond || r.Late < 8*time.Millisecond {
		t.Errorf("asked %s, late %s", r.Scheduled, r.Late)
	}
}

func TestStepErrorEndsBlock(t *testing.T) {
	t.Parallel()
	w := newWorker(t, &countingTrainer{fail: errors.New("gone")}, nil)
	r := w.lend().runBlock(w, consensus.Train{Block: 1, Params: []float32{0}, Steps: 3})
	if r.Err == nil || r.Err.Error() != "local step: gone" {
		t.Errorf("error %v", r.Err)
	}
}

func newWorker(t *testing.T, trainer train.Trainer, clock *pace.Clock) *Worker {
	t.Helper()
	local, err := NewLocal(trainer, clock)
	if err != nil {
		t.Fatal(err)
	}
	return New(local)
}

func TestShutdownWaitsForLongStepsInPlace(t *testing.T) {
	t.Parallel()
	for step, want := range map[time.Duration]time.Duration{
		0: 10 * time.Second, 13 * time.Second: 26 * time.Second, time.Hour: 5 * time.Minute,
	} {
		e := External{shared: newShared(), model: &model.Model{InPlace: true}}
		if e.status.noteStep(step); e.stepGrace() != want {
			t.Errorf("after a step of %s it waits for %s, want %s", step, e.stepGrace(), want)
		}
	}
}
