package node

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/node/internal/model"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/wire"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// counter is a script that the test drives step by step. Each step adds 1/1024 to every parameter, and its optimizer
// state is the first parameter as text, so that a checkpoint shows whether the two belong together.
type counter struct {
	trainingLoop
	t        *testing.T
	restored string
	steps    int
	down     bool // a step subtracts
}

var counterModel = []tensor.Spec{{Name: "w", Shape: []int{3000}, Type: tensor.F32}}

// attachCounter attaches a counter whose tensors all start at value, and takes its first turn.
func attachCounter(t *testing.T, c *Config, mode string, value float32, more ...tensor.Spec) *counter {
	t.Helper()
	specs := slices.Concat(counterModel, more)
	client, err := remote.Attach(awaitSocket(t, c), mode, specs)
	check(t, err)
	return newCounter(t, client, value, specs)
}

func newCounter(t *testing.T, client *remote.Client, value float32, specs []tensor.Spec) *counter {
	t.Helper()
	s := &counter{trainingLoop: trainingLoop{Client: client}, t: t}
	s.State = func() []byte { return fmt.Append(nil, s.params()[0]) }
	s.Restore = func(state []byte) { s.restored = string(state) }
	for i, spec := range specs {
		spec.Type.Write(s.Tensor(i), slices.Repeat([]float32{value}, spec.Size()))
	}
	_, err := s.Turn(0, 1)
	check(t, err)
	return s
}

func (s *counter) step() remote.Answer {
	x, by := s.params(), float32(1.0/1024)
	if s.down {
		by = -by
	}
	for i := range x {
		x[i] += by
	}
	tensor.F32.Write(s.Tensor(0), x)
	answer, err := s.Turn(1, 1)
	if s.steps++; err != nil {
		s.t.Error(err)
		return remote.Stop
	}
	return answer
}

// take takes some steps without a pause.
func (s *counter) take(steps int) {
	for range steps {
		s.step()
	}
}

func (s *counter) stepUntil(what string, met func() bool) {
	s.t.Helper()
	testkit.Eventually(s.t, what, func() bool { return met() || s.step() == remote.Stop })
}

// runOn steps in the background until the agent stops. The returned function waits for that.
func (s *counter) runOn() (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for s.step() != remote.Stop {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	return func() { <-done }
}

func trickleConfig(t *testing.T, name string, peers ...string) *Config {
	c := attachConfig(t, name, peers...)
	c.Train.Recipe = "trickle"
	return c
}

// scriptedPeer is an agent with Options.InPlace and its script.
type scriptedPeer struct {
	*running
	script *counter
	said   console
}

// startInPlace starts an agent in the background, because Open waits for the script. The result waits for Open.
func startInPlace(t *testing.T, c *Config, say func(string, ...any), change ...func(*Options)) func() *running {
	var agent *running
	cancel, done := make(chan struct{}), make(chan error, 1)
	t.Cleanup(func() { close(cancel) })
	go func() {
		options := Options{Minimal: true, InPlace: true, Say: say, Cancel: cancel}
		for _, apply := range change {
			apply(&options)
		}
		n, err := Open(c, options)
		if err == nil {
			agent = start(t, n)
		}
		done <- err
	}()
	return func() *running {
		t.Helper()
		check(t, <-done)
		return agent
	}
}

func startScripted(t *testing.T, c *Config, mode string, value float32, more ...tensor.Spec) *scriptedPeer {
	t.Helper()
	p := &scriptedPeer{}
	opened := startInPlace(t, c, p.said.say)
	t.Cleanup(func() { t.Logf("%s:\n%s", c.Name, p.said.text()) })
	p.script = attachCounter(t, c, mode, value, more...)
	p.running = opened()
	return p
}

func (p *scriptedPeer) end(t *testing.T) Result {
	t.Helper()
	defer p.script.runOn()()
	return p.stop(t)
}

func (p *scriptedPeer) says(text string) func() bool {
	return func() bool { return strings.Contains(p.said.text(), text) }
}

// savedCounter returns the first parameter of the newest checkpoint, which must match its optimizer state.
func savedCounter(t *testing.T, dir string) float32 {
	t.Helper()
	found, err := checkpoint.Find(dir)
	check(t, err)
	state, err := found.ReadAll("trainer.bin")
	check(t, err)
	if filepath.Base(dir) != found.Name { // a running agent may have saved a newer one by now
		dir = filepath.Join(dir, found.Name)
	}
	tensors, _, err := checkpoint.ReadModel(dir)
	check(t, err)
	x := tensors[0].Values[0]
	if string(state) != fmt.Sprint(x) {
		t.Errorf("%s has the parameter %v and the optimizer state %s", found.Name, x, state)
	}
	return x
}

func inEveryMode(t *testing.T, test func(t *testing.T, mode string)) {
	t.Parallel()
	for _, mode := range []string{remote.Shared, remote.Copied, remote.Sent} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

// A peer joins, finishes first and attaches again. Its neighbour keeps the shared model.
func TestInPlaceJoinAndFinish(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		first := trickleConfig(t, "a")
		first.Checkpoint.Keep = 1
		a := startScripted(t, first, mode, 1)
		wait := a.script.runOn()
		c := trickleConfig(t, "b", a.Addrs()...)
		b := startScripted(t, c, mode, -5)
		if x := slices.Min(b.script.params()); x < 1 || !b.says(" from a (12 KB")() {
			t.Errorf("the joining peer starts from %v", x)
		}
		b.script.stepUntil("exchanges", func() bool {
			return b.script.steps > 30 && a.State().CheckpointStep > 0
		})
		check(t, b.script.Finish())
		final := b.script.params()
		check(t, b.script.Close())
		b.said.eventually(t, "final      averaging the model with 1")
		testkit.Eventually(t, "the last checkpoint", func() bool { return b.State().CheckpointStep == b.Estimate().Steps })

		a.said.eventually(t, "the common model is kept in ")
		_, kept, _ := strings.Cut(a.said.text(), "is kept in ")
		step := a.State().CheckpointStep
		testkit.Eventually(t, "later checkpoints", func() bool { return a.State().CheckpointStep > step+20 })
		savedCounter(t, strings.Fields(kept)[0])
		if x := savedCounter(t, string(c.Checkpoint.Dir)); x != final[0] {
			t.Errorf("the checkpoint has %v, the script ended with %v", x, final[0])
		}

		// The neighbour has trained on. If it is far ahead, the peer may catch up before the script's first step.
		b.script = attachCounter(t, c, mode, -5)
		got := b.script.params()
		caughtUp := b.says("this peer takes the model of a")() && slices.Min(got) > slices.Max(final)
		if !caughtUp && !slices.Equal(got, final) {
			t.Errorf("the next script starts from %v, want %v", got[0], final[0])
		}
		// A link is not enough: the peer may still be fetching, and would then stop without a model for its script.
		before := b.Standing().Rounds
		b.script.stepUntil("a mix with the neighbour", func() bool {
			s := b.Standing()
			return s.Links == 1 && s.Rounds > before && len(s.Influence) == 2
		})
		if r := b.end(t); r.Params != nil {
			t.Error("the agent holds a vector")
		}
		a.stop(t)
		wait()
	})
}

func TestInPlaceScriptStartsFromTheFinalModel(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		c := trickleConfig(t, "a")
		a := startScripted(t, c, mode, 1)
		a.script.take(4)
		check(t, a.script.Finish())
		check(t, a.script.Close())
		a.script = attachCounter(t, c, mode, -5)
		const want = 1 + 4.0/1024
		if got := a.script.params(); slices.Min(got) != want || slices.Max(got) != want {
			t.Errorf("the next script starts from %v to %v, want %v", slices.Min(got), slices.Max(got), want)
		}
		a.end(t)
	})
}

func TestInPlaceScriptRestart(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		c := trickleConfig(t, "a")
		c.Checkpoint.Every = settings.Duration(time.Hour)
		a := startScripted(t, c, mode, 1)
		a.script.step()
		want := float32(1) // the rollback point
		if mode == remote.Shared {
			want = a.script.params()[0]
		}
		check(t, a.script.Close())
		a.script = attachCounter(t, c, mode, -5)
		if got := a.script.params()[0]; got != want || a.script.restored != "1" {
			t.Errorf("restarted with %v and the state %q, want %v", got, a.script.restored, want)
		}
		a.end(t)
	})
}

func TestInPlaceRollback(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		c := trickleConfig(t, "a")
		c.Checkpoint.Every, c.Checkpoint.Keep = 1, 1000 // checkpoints race with the detection
		a := startScripted(t, c, mode, 1)
		a.script.stepUntil("a checkpoint", func() bool { return a.State().CheckpointStep > 1 })
		tensor.F32.Write(a.script.Tensor(0)[:4], []float32{float32(math.NaN())})
		a.script.stepUntil("the rollback", func() bool { return a.script.restored != "" })
		if x := a.script.params()[0]; !(x > 1) || fmt.Sprint(x) != a.script.restored {
			t.Errorf("rolled back to %v with the state %s", x, a.script.restored)
		}
		a.end(t)
		for _, dir := range checkpointDirs(t, c) {
			if x := savedCounter(t, dir); !(x >= 1) {
				t.Errorf("%s holds %v", dir, x)
			}
		}
	})
}

func checkpointDirs(t *testing.T, c *Config) []string {
	t.Helper()
	dirs, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "ckpt-*"))
	check(t, err)
	return dirs
}

// A run changes its recipe twice, and continues in a copy of its folder. Its frozen tensors are stored once.
func TestResumeAcrossRecipes(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	more := []tensor.Spec{
		{Name: "body", Shape: []int{model.LargeBytes / 8}, Type: tensor.F64, Policy: tensor.Frozen},
		{Name: "local", Type: tensor.F32, Policy: tensor.Keep},
	}
	c, want := attachConfig(t, "a"), float32(1)
	c.Checkpoint.Keep = 1
	var frozen os.FileInfo
	for i, recipe := range []settings.Recipe{"quorum", "trickle", "quorum", "trickle"} {
		if i == 3 {
			moved := filepath.Join(t.TempDir(), "copy")
			check(t, os.CopyFS(moved, os.DirFS(string(c.Checkpoint.Dir))))
			check(t, os.RemoveAll(string(c.Checkpoint.Dir)))
			c.Checkpoint.Dir, frozen = settings.Path(moved), nil
		}
		c.Train.Recipe, c.Train.Stop.Steps = recipe, 3*(i+1)
		a, kept := startScripted(t, c, remote.Shared, float32(1+i), more...), make([]float32, 2)
		tensor.F64.Read(kept[:1], a.script.Tensor(1)[:8])
		tensor.F32.Read(kept[1:], a.script.Tensor(2))
		x := a.script.params()[0]
		if x != want || kept[0] != 1 || kept[1] != 1 || i > 0 && a.script.restored != fmt.Sprint(x) {
			t.Errorf("%s starts from %v, %v and the state %q, want %v", recipe, x, kept, a.script.restored, want)
		}
		a.script.runOn()()
		a.stop(t)
		if want += 3.0 / 1024; savedCounter(t, string(c.Checkpoint.Dir)) != want {
			t.Errorf("%s did not save %v", recipe, want)
		}
		dir := slices.Max(checkpointDirs(t, c))
		info, err := os.Stat(filepath.Join(dir, checkpoint.FrozenFile))
		if check(t, err); frozen != nil && !os.SameFile(frozen, info) {
			t.Errorf("%s stored the frozen tensors again", recipe)
		}
		frozen = info
		if tensors, _, err := checkpoint.ReadModel(filepath.Join(dir, checkpoint.ModelFile)); len(tensors) != 3 {
			t.Errorf("%s: the model has %d tensors, %v", recipe, len(tensors), err)
		}
		if left, _ := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), ".saving*")); left != nil {
			t.Errorf("%s left %v", recipe, left)
		}
	}
}

func TestInPlaceInitialModel(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		c, want, raw := trickleConfig(t, "a"), slices.Repeat([]float32{500, 2, 3}, 1000), make([]byte, 6000)
		c.Train.Initial, c.Checkpoint.Dir = settings.Path(filepath.Join(t.TempDir(), "m.safetensors")), ""
		tensor.BF16.Write(raw, want)
		var file bytes.Buffer
		tensors := []checkpoint.Tensor{{Name: "w", Shape: []int{3000}, Type: tensor.BF16, Raw: raw}}
		check(t, checkpoint.WriteTensors(&file, tensors, nil))
		check(t, os.WriteFile(string(c.Train.Initial), file.Bytes(), 0o600))
		a := startScripted(t, c, mode, 0)
		if x := a.script.params(); !slices.Equal(x, want) || a.model.InitialHash != wire.ParamsHash(want) {
			t.Errorf("it starts from %v with the hash %s", x[:3], a.model.InitialHash)
		}
		a.end(t)
	})
}

func TestTrickleWithBuiltinModel(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		first := sim.config(t, "a")
		first.Train.Recipe = "trickle"
		a := start(t, open(t, first))
		testkit.Eventually(t, "a trains", func() bool { return a.Estimate().Steps > 50 })
		c := sim.config(t, "b", a.Addrs()...)
		c.Train.Recipe, c.Train.Stop.Steps = "trickle", int(a.Estimate().Steps)+400
		r, said, err := runToEnd(t, c)
		a.stop(t)
		if check(t, err); r.Reason != reasonSteps || r.Score.Accuracy < 0.85 {
			t.Errorf("it ended for %q with the accuracy %v", r.Reason, r.Score.Accuracy)
		}
		for _, want := range []string{"state      fetched the model", "final      averaging the model with 1"} {
			if !strings.Contains(said, want) {
				t.Errorf("no %q in:\n%s", want, said)
			}
		}
	})
}

func TestScriptOutlivesItsAgent(t *testing.T) {
	inEveryMode(t, func(t *testing.T, mode string) {
		c := trickleConfig(t, "a")
		r := startScripted(t, c, mode, 1).end(t)
		n, err := Open(c, Options{Minimal: true, InPlace: true})
		check(t, err)
		a := &scriptedPeer{running: start(t, n)}
		client, err := remote.Resume(awaitSocket(t, c), mode, counterModel, r.Steps+5)
		check(t, err)
		if a.script = newCounter(t, client, 2, counterModel); a.script.params()[0] != 2 || a.script.restored != "" {
			t.Errorf("it got %v and the state %q", a.script.params()[0], a.script.restored)
		}
		if a.end(t); savedCounter(t, string(c.Checkpoint.Dir)) < 2 {
			t.Error("its parameters were not saved")
		}
	})
}

func TestLostParametersAreFetchedAgain(t *testing.T) {
	t.Parallel()
	a := startScripted(t, trickleConfig(t, "a"), remote.Shared, 1)
	wait := a.script.runOn()
	c := trickleConfig(t, "b", a.Addrs()...)
	c.Checkpoint.Dir = ""
	b := startScripted(t, c, remote.Copied, 0)
	joined, step := slices.Max(b.script.params()), a.Estimate().Steps
	check(t, b.script.Close())
	testkit.Eventually(t, "progress", func() bool { return a.Estimate().Steps > step+10 })
	if b.script = attachCounter(t, c, remote.Copied, 0); slices.Min(b.script.params()) <= joined {
		t.Errorf("it restarts from %v, and had joined with %v", slices.Min(b.script.params()), joined)
	}
	b.end(t)
	a.stop(t)
	wait()
}

// The donor stays in a step, so it serves no fragment.
func TestFetchingPeerIsNotReadyAndSavesNothing(t *testing.T) {
	t.Parallel()
	a := startScripted(t, trickleConfig(t, "a"), remote.Shared, 1)
	c, answer := trickleConfig(t, "b", a.Addrs()...), make(chan error, 1)
	go func() {
		client, err := remote.Attach(awaitSocket(t, c), remote.Shared, counterModel)
		if err == nil {
			_, err = client.Turn(0, 0)
		}
		answer <- err
	}()
	n, err := Open(c, Options{Minimal: true, InPlace: true})
	check(t, err)
	b := start(t, n)
	testkit.Eventually(t, "a link", func() bool { return b.Standing().Links == 1 })
	if _, text := fetch(t, n, "/readyz"); !strings.Contains(text, "joining") {
		t.Errorf("/readyz: %s", text)
	}
	if b.stop(t); <-answer == nil || checkpointDirs(t, c) != nil {
		t.Error("an incomplete model was declared final or saved")
	}
	a.end(t)
}

// The neighbour stays in a step, so the final average makes no progress.
func TestInterruptSkipsFinalAverage(t *testing.T) {
	t.Parallel()
	c := trickleConfig(t, "a")
	c.Train.Stop.Steps = 2
	other, initial := trickleConfig(t, "b"), trickleConfig(t, "initial")
	startScripted(t, initial, remote.Shared, 1).end(t)
	c.Train.Initial, other.Train.Initial = initial.Checkpoint.Dir, initial.Checkpoint.Dir // for one lineage

	startScripted(t, other, remote.Shared, 1).end(t) // with a checkpoint it fetches nothing
	a := startScripted(t, c, remote.Copied, 1)
	other.Network.Peers = a.Addrs()
	b := startScripted(t, other, remote.Shared, 1)
	a.said.eventually(t, "joined     b")
	testkit.Eventually(t, "b's status", func() bool { return a.Standing().Links == 1 && heard(t, a.Node) })
	wait := a.script.runOn()
	a.said.eventually(t, "Ctrl-C skips this")
	r := a.stop(t)
	wait()
	if x := savedCounter(t, string(c.Checkpoint.Dir)); r.Reason != reasonSteps || x != a.script.params()[0] {
		t.Errorf("it ended for %q and saved %v; the script has %v", r.Reason, x, a.script.params()[0])
	}
	b.end(t)
}

// heard reports whether a node has received a message from a neighbour.
func heard(t *testing.T, n *Node) bool {
	_, metrics := fetch(t, n, "/metrics")
	return regexp.MustCompile(`"ok",role="received"\} [1-9]`).MatchString(metrics)
}
