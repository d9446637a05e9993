package node

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
)

// A script that fails loses the steps of its open block, so a lone peer must not lengthen its blocks to spare mixes.
func TestLonePeerTimesNoMixes(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	c.Train.Recipe = "auto"
	c.Train.Stop.Steps = 30
	timed := 0
	n, err := Open(c, Options{Minimal: true, Tape: func(_ consensus.Time, ev consensus.Event) {
		if _, ok := ev.(consensus.MixTook); ok {
			timed++
		}
	}})
	check(t, err)
	if result := start(t, n).wait(t); timed > 0 || result.Round != 30 {
		t.Errorf("%d timed mixes and %d blocks, want 0 and 30", timed, result.Round)
	}
}

func TestStopAtStepLimit(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	c.Train.Stop.Steps = 30
	c.Train.Recipe = "local" // blocks of eight steps
	result, text, err := runToEnd(t, c)
	if err != nil || result.Reason != "steps" || result.Steps != 30 || result.Score == nil {
		t.Errorf("ended with %+v, %v", result, err)
	}
	if !strings.Contains(text, "done       reached the step limit (train.stop.steps) at step") {
		t.Errorf("output:\n%s", text)
	}
	for _, ev := range []string{"run.start", "step", "eval", "checkpoint", "run.end"} {
		if countEvents(t, c)[ev] == 0 {
			t.Errorf("the event log has no %s", ev)
		}
	}
	before := newestManifest(t, c)
	for range 2 {
		again, text, err := runToEnd(t, c)
		if err != nil || again.Reason != "steps" || again.Steps != result.Steps || again.Score == nil {
			t.Errorf("started again it ended with %+v, %v", again, err)
		}
		if !strings.Contains(text, "this run has completed its 30 steps: raise train.stop.steps") ||
			newestManifest(t, c) != before {
			t.Errorf("a run that was over said\n%s\nand has the checkpoint %s instead of %s",
				text, newestManifest(t, c), before)
		}
	}
	if aside, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "aside-*")); len(aside) > 0 || err != nil {
		t.Errorf("%q were put aside (%v)", aside, err)
	}
}

// newestManifest returns the newest checkpoint's manifest, which includes the time of the save.
func newestManifest(t *testing.T, c *Config) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "ckpt-*", "manifest.json"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	manifest, err := os.ReadFile(files[len(files)-1])
	if err != nil {
		t.Fatal(err)
	}
	return string(manifest)
}

func TestTheLastCheckpointDoesNotWaitForTheNetwork(t *testing.T) {
	t.Parallel()
	for name, timeout := range map[string]time.Duration{"closes late": time.Hour, "never closes": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			c := soloConfig(t)
			c.Train.Stop.Steps, c.Checkpoint.Every = 5, settings.Duration(time.Hour)
			var s console
			n, err := Open(c, Options{Minimal: true, Say: s.say})
			if err != nil {
				t.Fatal(err)
			}
			defer n.mesh.Close()
			unblock := make(chan struct{})
			n.meshTimeout, n.closeMesh = timeout, func(*gossip.Mesh) error { <-unblock; return nil }
			r := start(t, n)
			s.eventually(t, "checkpoint step 5 saved")
			if timeout < time.Hour {
				<-r.done
				s.eventually(t, "the network did not close within 1ms")
			}
			close(unblock)
			if <-r.done; r.err != nil {
				t.Error(r.err)
			}
			if ends := countEvents(t, c)["run.end"]; ends != 1 {
				t.Errorf("the event log has %d ends, want 1", ends)
			}
		})
	}
}

func TestStopAtTarget(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		c := sim.config(t, "alone")
		c.Train.EvalEvery = settings.Duration(time.Nanosecond)
		half := 0.5
		c.Train.Stop.Target = &settings.Target{Metric: "eval/accuracy", AtLeast: &half}
		result, text, err := runToEnd(t, c)
		if err != nil || result.Reason != "target" {
			t.Errorf("ended with %+v, %v", result, err)
		}
		if !strings.Contains(text, "eval       step") {
			t.Errorf("output:\n%s", text)
		}
		before := newestManifest(t, c)
		half = 0.3 // the last steps may have made it a little worse
		result, text, err = runToEnd(t, c)
		if err != nil || result.Reason != "target" || newestManifest(t, c) != before ||
			!strings.Contains(text, "this run has reached train.stop.target") {
			t.Errorf("started again it ended with %+v, %v, and said\n%s", result, err, text)
		}
	})
}

func TestStartAt(t *testing.T) {
	t.Parallel()
	begin := time.Now().Add(300 * time.Millisecond)
	c := soloConfig(t)
	c.Train.Stop.Steps = 5
	c.Testnet = &Testnet{StartAt: begin.Format(time.RFC3339Nano)}
	n, err := Open(c, Options{Minimal: true, Tape: func(_ consensus.Time, ev consensus.Event) {
		if time.Now().Before(begin) {
			t.Errorf("%s came before the start", ev)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, n)
	if <-r.done; r.err != nil || r.result.Steps < 5 {
		t.Errorf("ended with %+v, %v", r.result, r.err)
	}

	c = soloConfig(t)
	c.Train.Stop.Time = settings.Duration(time.Hour)
	c.Testnet = &Testnet{StartAt: time.Now().Add(-2 * time.Hour).Format(time.RFC3339Nano)}
	if result, _, err := runToEnd(t, c); err != nil || result.Reason != "time" {
		t.Errorf("a run that was over when it began ended with %+v, %v", result, err)
	}
}

// diverge makes every step blow the parameters up by 8 orders of magnitude.
func diverge(c *Config) { c.Train.LR, c.Train.WeightDecay = 1e5, 1e3 }

func TestDivergenceStopsPeer(t *testing.T) {
	t.Parallel()
	c := soloConfig(t)
	diverge(c)
	result, text, err := runToEnd(t, c)
	if !errors.Is(err, ErrDiverged) || result.Reason != "diverged" || result.Score != nil {
		t.Errorf("ended with %+v, %v", result, err)
	}
	if !strings.Contains(text, "; this peer stopped sending its model so that it does not spread") {
		t.Errorf("output:\n%s", text)
	}
	if strings.Contains(text, "checkpoint step") {
		t.Errorf("a diverged estimate was saved:\n%s", text)
	}
}

// hasMixed reports whether a peer has mixed with a neighbour.
func hasMixed(r *running) bool {
	shares := r.Standing().Influence
	return len(shares) == 2 && min(shares[0].Value, shares[1].Value) > 0
}

// When one of two push-sum peers stops, the other ends up with all the mass.
func TestMassIsHandedOver(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		config := sim.config(t, "a")
		config.Train.Recipe = "sgp"
		a := start(t, open(t, config))
		config = sim.config(t, "b", a.Addrs()...)
		config.Train.Recipe = "sgp"
		b := start(t, open(t, config))
		testkit.Eventually(t, "both mix", func() bool { return hasMixed(a) && hasMixed(b) })
		a.stop(t)
		testkit.Eventually(t, "b alone", func() bool { return len(b.mesh.Stats().Neighbours) == 0 })
		b.stop(t)
		left, kept := a.machine.Recipe().State().Mass, b.machine.Recipe().State().Mass
		if each := 1e-3; left != 0 || math.Abs(kept/(2*each)-1) > 1e-6 {
			t.Errorf("a has kept %g and b has %g: want nothing, and what two newcomers have", left, kept)
		}
	})
}

func TestFinalAverageGivesOneModel(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, recipe := range []settings.Recipe{"dpsgd", "gt"} {
		t.Run(string(recipe), func(t *testing.T) {
			t.Parallel()
			var peers []*running
			var configs []*Config
			var known []string
			for _, name := range []string{"a", "b", "c"} {
				c := attachConfig(t, name, known...)
				c.Train.Recipe, c.Train.Stop.Steps = recipe, 200
				peers, configs = append(peers, resumeWithoutTrainer(t, c, &console{})), append(configs, c)
				known = peers[0].Addrs()
			}
			var loops []<-chan loopResult
			for _, p := range peers {
				testkit.Eventually(t, "all links", func() bool { return len(p.mesh.Stats().Neighbours) == 2 })
			}
			for goal, c := range configs {
				loops = append(loops, trainLoop(t, c, float32(goal)))
			}
			for i, p := range peers {
				<-p.done
				loop, want := <-loops[i], peers[0].result.Params
				if p.err != nil || !slices.Equal(loop.last, want) {
					t.Errorf("loop %d ended with %v, %v; the first peer with %v", i, loop.last, p.err, want)
				}
			}
		})
	}
}

func TestShutdownDoesNotWaitForEndlessNeighbour(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	ca := attachConfig(t, "a")
	a := resumeWithoutTrainer(t, ca, &console{})
	cb := attachConfig(t, "b", a.Addrs()...)
	cb.Train.Stop.Steps = 200
	b := resumeWithoutTrainer(t, cb, &console{})
	testkit.Eventually(t, "a link", func() bool { return len(b.mesh.Stats().Neighbours) == 1 })
	la, lb := trainLoop(t, ca, 0), trainLoop(t, cb, 1)
	if <-b.done; b.err != nil || b.result.Reason != "steps" {
		t.Errorf("ended with %+v, %v", b.result, b.err)
	}
	a.stop(t)
	<-la
	<-lb
}
