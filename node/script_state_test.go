package node

import (
	"math"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

var localHead = tensor.Spec{Name: "head", Type: tensor.F32, Policy: tensor.Keep}

func TestKeptTensorsAreSavedAfterBye(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		c := attachConfig(t, "a")
		c.Checkpoint.Every = settings.Duration(time.Hour)
		a := startScripted(t, c, mode, 1, localHead)
		tensor.F32.Write(a.script.Tensor(1), []float32{7})
		a.script.step()
		check(t, a.script.Bye(true, ""))
		a.stop(t)
		tensors, _, err := checkpoint.ReadModel(string(c.Checkpoint.Dir))
		check(t, err)
		if x := savedCounter(t, string(c.Checkpoint.Dir)); x != 1+1.0/1024 || tensors[1].Values[0] != 7 {
			t.Errorf("saved the parameter %v and the head %v", x, tensors[1].Values)
		}
	})
}

func TestRollbackRestoresKeptTensors(t *testing.T) {
	t.Parallel()
	c := attachConfig(t, "a")
	c.Checkpoint.Every = settings.Duration(time.Hour)
	a, head := startScripted(t, c, remote.Copied, 1, localHead), []float32{float32(math.NaN())}
	tensor.F32.Write(a.script.Tensor(0)[:4], head)
	tensor.F32.Write(a.script.Tensor(1), head)
	a.script.stepUntil("the rollback", func() bool { return a.script.restored != "" })
	if tensor.F32.Read(head, a.script.Tensor(1)); head[0] != 1 {
		t.Errorf("the head is %v after the rollback, want 1", head[0])
	}
	a.end(t)
}

func TestOneLongPauseDoesNotStopCheckpoints(t *testing.T) {
	t.Parallel()
	var s saver
	for i, c := range []struct{ pause, want time.Duration }{
		{time.Hour, 15 * time.Minute},
		{3 * time.Second, 10 * time.Minute},
		{time.Hour, 10 * time.Minute},
		{18 * time.Second, time.Hour},
		{0, 0},
	} {
		if got := s.intervalAfter(c.pause); got != c.want {
			t.Errorf("pause %d of %s: the interval is %s, want %s", i, c.pause, got, c.want)
		}
	}
}

// checkpoint.every asks for a checkpoint after every step.
func TestLargeStateStretchesTheInterval(t *testing.T) {
	t.Parallel()
	c := trickleConfig(t, "a")
	c.Checkpoint.Every = 1
	a, saves := startScripted(t, c, remote.Shared, 1), 0
	a.script.State = func() []byte {
		saves++
		time.Sleep(300 * time.Millisecond)
		return make([]byte, model.LargeBytes)
	}
	a.script.stepUntil("the notice", a.says("checkpoint the next one is in "))
	for range 20 {
		a.script.step()
	}
	if a.end(t); saves != 2 {
		t.Errorf("%d checkpoints, want the first and the final one", saves)
	}
}

func TestTheFinalCheckpointReplacesTheFirstInAShortRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		params           int
		after, remaining time.Duration // since the first checkpoint was due, and until the end
		replicated, want bool
	}{
		{80e6, 0, time.Minute, false, true},
		{80e6, 0, 2 * time.Minute, false, false},
		{80e6, time.Minute, time.Minute, false, false}, // the run has slowed down
		{80e6, 2 * time.Minute, 0, false, false},       // the remaining time is still unknown
		{5e6, 0, 10 * time.Second, false, false},
		{2e9, 0, 16 * time.Minute, false, false},
		{80e6, 2 * time.Minute, 10 * time.Minute, true, true},
		{80e6, 6 * time.Minute, 10 * time.Minute, true, false},
	} {
		var s saver
		due := time.Unix(1, 0)
		s.endsSoon(due, 0, c.params, false)
		if s.endsSoon(due.Add(c.after), c.remaining, c.params, c.replicated) != c.want {
			t.Errorf("wrong answer for %+v", c)
		}
	}
}

// The script gives its state once, and the agent writes it once, although it stops only after the script has ended.
func TestAFinishedScriptIsSavedOnce(t *testing.T) {
	t.Parallel()
	for _, recipe := range []settings.Recipe{"auto", "trickle"} {
		c := oneJob(attachConfig(t, "a"), recipe, 0)
		c.Checkpoint.Every = settings.Duration(time.Hour)
		a, saves := startScripted(t, c, remote.Shared, 1), 0
		state := a.script.State
		a.script.Total, a.script.State = 5, func() []byte { saves++; return state() }
		a.script.runOn()()
		testkit.Eventually(t, "the checkpoint", func() bool { return a.State().CheckpointStep == 5 })
		first, err := checkpoint.Find(string(c.Checkpoint.Dir))
		check(t, err)
		a.stop(t)
		last, err := checkpoint.Find(string(c.Checkpoint.Dir))
		if check(t, err); saves != 1 || !last.Manifest.Saved.Equal(first.Manifest.Saved) || !a.says("step 5 saved")() {
			t.Errorf("%s: %d states, saved at %s and %s", recipe, saves, first.Manifest.Saved, last.Manifest.Saved)
		}
		if x := savedCounter(t, string(c.Checkpoint.Dir)); x != 1+5.0/1024 {
			t.Errorf("%s: saved the parameter %v", recipe, x)
		}
		if status := a.Row().Status; status != observe.Finished {
			t.Errorf("%s: a peer that is interrupted after it has finished is %s", recipe, status)
		}
	}
}
