package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/node/checkpoint"
)

// console is what a node said, line by line.
type console struct {
	mu    sync.Mutex
	lines []string
}

func (s *console) say(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

func (s *console) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.lines, "\n")
}

// soloConfig is an agent that knows nobody and takes steps as fast as it can.
func soloConfig(t *testing.T) *Config {
	c := agentConfig(t, "alone")
	c.Worker.Compute = settings.Compute{}
	return c
}

// runToEnd runs such an agent to its end.
func runToEnd(t *testing.T, c *Config) (Result, string, error) {
	t.Helper()
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	r := start(n)
	<-r.done
	return r.result, s.text(), r.err
}

func TestARunEndsAtItsNumberOfSteps(t *testing.T) {
	c := soloConfig(t)
	c.Train.Stop.Steps = 30
	c.Train.Recipe = "local" // blocks of eight steps
	result, text, err := runToEnd(t, c)
	if err != nil || result.Reason != "steps" || result.Steps != 30 || result.Score == nil {
		t.Errorf("ended with %+v, %v", result, err)
	}
	if !strings.Contains(text, "done       steps at step") {
		t.Errorf("it said\n%s", text)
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
		if !strings.Contains(text, "this run has had its 30 steps: raise train.stop.steps") || newestManifest(t, c) != before {
			t.Errorf("a run that was over said\n%s\nand has the checkpoint %s instead of %s", text, newestManifest(t, c), before)
		}
	}
	if aside, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "aside-*")); len(aside) > 0 || err != nil {
		t.Errorf("%q were put aside (%v)", aside, err)
	}
}

// newestManifest is the manifest of the newest checkpoint, which has the time.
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

// countEvents counts the kinds of events in an agent's log and checks that none is missing.
func countEvents(t *testing.T, c *Config) map[string]int {
	t.Helper()
	text, err := os.ReadFile(string(c.Observe.Events.File))
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]int{}
	seq := 0
	for line := range strings.Lines(string(text)) {
		var e struct {
			Seq int
			Ev  string
		}
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if seq++; e.Seq != seq {
			t.Fatalf("line %d follows line %d", e.Seq, seq-1)
		}
		kinds[e.Ev]++
	}
	return kinds
}

func TestARunEndsAtItsTarget(t *testing.T) {
	c := soloConfig(t)
	c.Train.EvalEvery = settings.Duration(time.Nanosecond)
	half := 0.5
	c.Train.Stop.Target = &settings.Target{Metric: "eval/accuracy", AtLeast: &half}
	result, text, err := runToEnd(t, c)
	if err != nil || result.Reason != "target" {
		t.Errorf("ended with %+v, %v", result, err)
	}
	if !strings.Contains(text, "eval       step") {
		t.Errorf("it said\n%s", text)
	}
	before := newestManifest(t, c)
	half = 0.3 // the last steps may have made it a little worse
	result, text, err = runToEnd(t, c)
	if err != nil || result.Reason != "target" || newestManifest(t, c) != before ||
		!strings.Contains(text, "this run has reached train.stop.target") {
		t.Errorf("started again it ended with %+v, %v, and said\n%s", result, err, text)
	}
}

func TestTheClockOfARunStartsAtItsInstant(t *testing.T) {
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
	r := start(n)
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

func TestAPeerThatDivergesStopsAndSaysSo(t *testing.T) {
	c := soloConfig(t)
	diverge(c)
	result, text, err := runToEnd(t, c)
	if !errors.Is(err, ErrDiverged) || result.Reason != "diverged" || result.Score != nil {
		t.Errorf("ended with %+v, %v", result, err)
	}
	if !strings.Contains(text, "; this peer stopped publishing so that it does not spread") {
		t.Errorf("it said\n%s", text)
	}
	if strings.Contains(text, "checkpoint step") {
		t.Errorf("a diverged estimate was saved:\n%s", text)
	}
}

func TestTrainingGoesOnWithoutADisk(t *testing.T) {
	c := soloConfig(t)
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(string(c.Checkpoint.Dir)); err != nil {
		t.Fatal(err)
	}
	r := start(n)
	eventually(t, "a failed checkpoint", func() bool { return strings.Contains(s.text(), "checkpoint failed: ") })
	before := r.Estimate().Steps
	eventually(t, "training goes on", func() bool { return r.Estimate().Steps > before+10 })
	r.kill(nil)
	if <-r.done; !errors.Is(r.err, ErrStorage) {
		t.Errorf("ended with %v", r.err)
	}
	if strings.Contains(s.text(), "failed: checkpoint failed") || !strings.Contains(s.text(), "training goes on") {
		t.Errorf("it said\n%s", s.text())
	}
}

func TestWhatCannotBeOpened(t *testing.T) {
	first := open(t, soloConfig(t))
	t.Cleanup(first.Close)
	tcp, _, _ := strings.Cut(first.Addrs()[0], "/p2p/")
	for _, c := range []struct {
		name   string
		change func(*Config)
		want   []string
	}{
		{"a port in use", func(c *Config) { c.Network.Listen = []string{tcp} }, []string{
			tcp, "in use", "--listen",
		}},
		{"an http port in use", func(c *Config) { c.Observe.HTTP = first.HTTP() }, []string{
			"observe.http", "choose another port",
		}},
		{"no password", func(c *Config) { c.Observe.HTTP = "0.0.0.0:0" }, []string{"observe.password_file"}},
		{"a folder in a file", func(c *Config) { c.Checkpoint.Dir = c.Identity.KeyFile }, []string{"checkpoint.dir"}},
		{"a folder in use", func(c *Config) { c.Checkpoint.Dir = first.config.Checkpoint.Dir }, []string{
			"another agent", "checkpoint.dir",
		}},
		{"an identity in use", func(c *Config) { c.Identity.KeyFile = first.config.Identity.KeyFile }, []string{
			"another agent", "identity.key_file",
		}},
		{"a log in a file", func(c *Config) { c.Observe.Events.File = c.Identity.KeyFile + "/events" }, []string{
			"open event log",
		}},
		{"no data", func(c *Config) { c.Train.Task.Dataset = "/nowhere/data.csv" }, []string{"/nowhere/data.csv"}},
		{"members without me", func(c *Config) {
			c.Topology.Members = []string{string(first.ID())}
		}, []string{"topology.members does not list this peer", "add it"}},
	} {
		config := soloConfig(t)
		c.change(config)
		n, err := Open(config, Options{Minimal: true})
		if err == nil {
			n.Close()
			t.Errorf("%s is no error", c.name)
			continue
		}
		for _, want := range c.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q does not say %q", c.name, err, want)
			}
		}
	}
}

func TestCheckpointsOfOthersAreRefusedAndCanBePutAside(t *testing.T) {
	c := soloConfig(t)
	c.Train.Stop.Steps = 10
	runToEnd(t, c)
	c.Run = "other"
	if n, err := Open(c, Options{Minimal: true}); !errors.Is(err, checkpoint.ErrForeign) {
		t.Fatalf("another run: %v, %v", n, err)
	}
	n, err := Open(c, Options{Minimal: true, Fresh: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	if steps := n.Estimate().Steps; steps != 0 {
		t.Errorf("a fresh start is at step %d", steps)
	}
	if aside, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "aside-*")); len(aside) == 0 || err != nil {
		t.Errorf("nothing was put aside (%v)", err)
	}
}

// reopened returns the step from which an agent goes on, and what it says of that.
func reopened(t *testing.T, c *Config) (steps uint64, text string) {
	t.Helper()
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n.Estimate().Steps, s.text()
}

func TestADamagedCheckpointIsNamed(t *testing.T) {
	c := soloConfig(t)
	c.Checkpoint.Every = settings.Duration(time.Millisecond)
	c.Train.Stop.Steps = 40
	result, _, _ := runToEnd(t, c)
	newest, err := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "ckpt-*"))
	if err != nil || len(newest) < 2 {
		t.Fatalf("checkpoints are %v (%v)", newest, err)
	}
	damaged := newest[len(newest)-1]
	if err := os.Truncate(filepath.Join(damaged, checkpoint.ModelFile), 100); err != nil {
		t.Fatal(err)
	}
	steps, text := reopened(t, c)
	if steps == 0 || steps >= result.Steps {
		t.Errorf("resumed at step %d of %d", steps, result.Steps)
	}
	want := "checkpoint " + filepath.Base(damaged) + " was skipped: model.safetensors has 100 bytes"
	if !strings.Contains(text, want) {
		t.Errorf("it said\n%s", text)
	}
}

// TestACheckpointOfNoUseIsSkipped writes checkpoints that are what their manifests say, and yet nothing to go on from.
func TestACheckpointOfNoUseIsSkipped(t *testing.T) {
	c := soloConfig(t)
	c.Train.Stop.Steps = 10
	result, _, _ := runToEnd(t, c)
	store, err := checkpoint.Open(string(c.Checkpoint.Dir), 9)
	if err != nil {
		t.Fatal(err)
	}
	good, _ := filepath.Glob(filepath.Join(string(c.Checkpoint.Dir), "ckpt-*"))
	loaded, err := checkpoint.Find(good[0])
	if err != nil {
		t.Fatal(err)
	}
	var files []checkpoint.File
	for name := range loaded.Manifest.Files {
		content, err := loaded.ReadAll(name)
		if err != nil {
			t.Fatal(err)
		}
		switch name {
		case "trainer.bin":
			content = []byte("other")
		case "machine.json":
			was := fmt.Sprintf(`"Steps":%d,`, result.Steps)
			content = []byte(strings.Replace(string(content), was, `"Steps":1000,`, 1))
		}
		files = append(files, checkpoint.Bytes(name, content))
	}
	newer := loaded.Manifest
	for i, files := range [][]checkpoint.File{files, nil} {
		newer.Steps = 1000 + uint64(i)
		if _, err := store.Save(newer, files...); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	steps, text := reopened(t, c)
	if steps != result.Steps {
		t.Errorf("resumed at step %d of %d", steps, result.Steps)
	}
	for _, want := range []string{
		"checkpoint ckpt-00001000 was skipped: trainer state",
		"checkpoint ckpt-00001001 was skipped: its manifest.json names no files",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("it does not say %q:\n%s", want, text)
		}
	}
}

func TestATestnetSlowsAPeerOverHTTP(t *testing.T) {
	c := agentConfig(t, "slow")
	c.Testnet = &Testnet{Control: true}
	n := open(t, c)
	t.Cleanup(n.Close)
	for query, want := range map[string]int{
		"?factor=10": http.StatusNoContent, "?factor=ten": http.StatusBadRequest, "": http.StatusBadRequest,
	} {
		response, err := http.Post("http://"+n.HTTP()+ComputePath+query, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%q: %s", query, response.Status)
		}
	}
	if next := n.clock.Next(); next != 20*time.Millisecond {
		t.Errorf("a step of 2 ms that is ten times slower takes %s", next)
	}
	plain := open(t, soloConfig(t))
	t.Cleanup(plain.Close)
	if err := plain.Attack("noise"); !errors.Is(err, errNoAdversary) {
		t.Errorf("a peer outside of testnets is made to lie: %v", err)
	}
	if err := plain.Slow(2); err == nil || !strings.Contains(err.Error(), "worker.compute.step") {
		t.Errorf("slowing a peer without a pace: %v", err)
	}
	response, err := http.Post("http://"+plain.HTTP()+ComputePath+"?factor=1", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != http.StatusNotFound {
		t.Errorf("an agent outside of testnets can be slowed: %s", response.Status)
	}
}
