package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/internal/capacity"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// Checkpoints go to a real file system that is full at first.
func TestFullCheckpointDiskIsReportedOnce(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	c := soloConfig(t)
	c.Observe.Events.Level = DefaultConfig().Observe.Events.Level // an event for every step can overflow the log's queue
	dir, filler := testkit.FullDisk(t, "128k", 120<<10)
	c.Checkpoint.Dir, c.Checkpoint.Keep = settings.Path(filepath.Join(dir, "ckpt")), 1
	var s console
	r := startWithConsole(t, c, &s)
	s.eventually(t, "checkpoint failed: no space left on "+string(c.Checkpoint.Dir)+" (needs ")
	s.eventually(t, "training continues; free some space or set checkpoint.dir")
	testkit.Eventually(t, "more tries", func() bool {
		log, err := os.ReadFile(string(c.Observe.Events.File)) // its last line may be half written
		return err == nil && bytes.Count(log, []byte(`"ev":"checkpoint"`)) > 3
	})
	if told := strings.Count(s.text(), "checkpoint failed"); told != 1 {
		t.Errorf("printed %d times:\n%s", told, s.text())
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	s.eventually(t, "saved in "+string(c.Checkpoint.Dir)+": recovered")
	r.stop(t)
	if tries := countEvents(t, c)["checkpoint"]; tries < 5 {
		t.Errorf("%d tries are in the log", tries)
	}
}

// The disk fills up while the model is staged. The trainer stays attached and the last checkpoint intact.
func TestFullDiskInPlace(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	c := trickleConfig(t, "a")
	dir, filler := testkit.FullDisk(t, "16m", 0)
	c.Checkpoint.Dir, c.Checkpoint.Keep = settings.Path(dir), 1
	body := tensor.Spec{Name: "body", Shape: []int{1 << 20}, Type: tensor.F32}
	startScripted(t, c, remote.Copied, 1, body).end(t)
	want := savedCounter(t, dir)
	check(t, os.WriteFile(filler, make([]byte, capacity.Space(dir)-2<<20), 0o600))

	a := startScripted(t, c, remote.Copied, 0, body)
	a.script.stepUntil("a failure", a.says("no space left on device; training continues; free some space"))
	if got := savedCounter(t, dir); got != want || capacity.Space(dir) < 1<<20 {
		t.Errorf("the checkpoint has %v, want %v; %d bytes are free", got, want, capacity.Space(dir))
	}
	check(t, os.Remove(filler))
	a.script.stepUntil("recovery", a.says(": recovered"))
	if a.end(t); savedCounter(t, dir) <= want {
		t.Error("no progress was saved")
	}
}

func TestFullDiskFailsTheFinalCheckpointInPlace(t *testing.T) {
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	c := trickleConfig(t, "a")
	dir, _ := testkit.FullDisk(t, "1m", 0)
	c.Checkpoint.Dir = settings.Path(dir)
	a := startScripted(t, c, remote.Copied, 1, tensor.Spec{Name: "body", Shape: []int{1 << 19}, Type: tensor.F32})
	a.script.step()
	check(t, a.script.Bye(true, ""))
	a.kill(nil)
	if <-a.done; !errors.Is(a.err, ErrStorage) || !strings.Contains(a.err.Error(), "no space left") {
		t.Errorf("the run ended with %v", a.err)
	}
}

func TestFullEventLogDiskIsReportedOnce(t *testing.T) {
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	c := soloConfig(t)
	dir, filler := testkit.FullDisk(t, "8m", 8<<20)
	c.Observe.Events.File = settings.Path(filepath.Join(dir, "events.jsonl"))
	var s console
	r := startWithConsole(t, c, &s)
	testkit.Eventually(t, "many are lost", func() bool { return r.log.Dropped() > 100 })
	if told := strings.Count(s.text(), "events     are lost: "); told != 1 {
		t.Errorf("printed %d times:\n%s", told, s.text())
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	s.eventually(t, "events     written to "+string(c.Observe.Events.File)+": recovered")
	r.stop(t)
}

// Attaching fails while shared memory is full and succeeds once space is freed.
func TestFullSharedMemory(t *testing.T) {
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	dir, filler := testkit.FullDisk(t, "64k", 64<<10)
	c := attachConfig(t, "a")
	c.Worker.Memory = settings.Path(dir)
	over := make(chan (<-chan loopResult), 1)
	go func() {
		_, err := remote.Attach(awaitSocket(t, c), remote.Shared, vector())
		if err == nil || !strings.Contains(err.Error(), "64 bytes in "+dir) ||
			!strings.Contains(err.Error(), "no space left on device: free some, or set worker.memory to another folder") {
			t.Errorf("error %v", err)
		}
		if left, err := filepath.Glob(filepath.Join(dir, "starling-*")); err != nil || len(left) > 0 {
			t.Errorf("%q are left, %v", left, err)
		}
		if err := os.Remove(filler); err != nil {
			t.Error(err)
		}
		over <- trainLoop(t, c, 1)
	}()
	var s console
	a := startWithConsole(t, c, &s)
	s.eventually(t, dir+" has 0 bytes free; enlarge it or set worker.memory; recipe trickle")
	testkit.Eventually(t, "it trains", func() bool { return a.Estimate().Steps > 10 })
	a.stop(t)
	if l := <-<-over; l.err != nil {
		t.Error(l.err)
	}
}

// The disk has room for the model, but not for the estimates of the neighbour as well.
func TestTheLastModelIsSavedWithoutItsLinksOnAFullDisk(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	if !testkit.MayMount(t) {
		return
	}
	body := tensor.Spec{Name: "body", Shape: []int{100_000}, Type: tensor.F32}
	a := startScripted(t, attachConfig(t, "a"), remote.Shared, 1, body)
	waitA := a.script.runOn()
	c := attachConfig(t, "b", a.Addrs()...)
	dir, _ := testkit.FullDisk(t, "1500k", 0)
	c.Checkpoint.Dir, c.Checkpoint.Every = settings.Path(dir), settings.Duration(time.Hour)
	b := startScripted(t, c, remote.Shared, 1, body)
	b.script.stepUntil("a link", b.says("joined     a"))
	until := b.script.steps + 100
	b.script.stepUntil("some averages", func() bool { return b.script.steps > until })
	want := b.end(t).Params[0]
	a.stop(t)
	waitA()
	c.Network.Peers = nil
	if b = startScripted(t, c, remote.Shared, 0, body); b.script.params()[0] != want {
		t.Errorf("resumed with %v, want %v", b.script.params()[0], want)
	}
	b.end(t)
}
