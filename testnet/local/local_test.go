package local

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

// runtimes are the runtimes with a real clock.
var runtimes = map[testnet.RuntimeName]testnet.Runtime{testnet.InProcess: InProcess{}, testnet.Processes: Processes{}}

// eachRuntime runs a test on each real runtime.
func eachRuntime(t *testing.T, test func(t *testing.T, name testnet.RuntimeName, r testnet.Runtime)) {
	t.Helper()
	for name, r := range runtimes {
		t.Run(string(name), func(t *testing.T) {
			t.Parallel()
			test(t, name, r)
		})
	}
}

// A real run fills in every metric and uses the same folder layout as a virtual run.
func TestResults(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := stagedPlan(t, name)
		target := stage{what: "the target", met: func(m testnet.Moment) bool { return m.Accuracy >= 0.3 && m.StepRate > 0 }}
		r := runStages(t, runtime, p, logged(p, "0", mixEvent), logged(p, "1", mixEvent), logged(p, "2", mixEvent), target)
		if r.Runtime != string(name) || r.Peers != 3 || r.Recipe != "auto" || r.Seed != 7 {
			t.Errorf("the result names another run: %+v", r)
		}
		if r.Time <= 0 || r.RoundTime <= 0 || r.Steps == 0 || r.StepRate <= 0 || r.WaitingRatio < 0 || r.WaitingRatio > 1 {
			t.Errorf("times: %+v", r)
		}
		if r.Accuracy < r.AccuracyMin || r.Accuracy == 0 || r.TimeToTarget == nil || len(r.Recall) != 10 {
			t.Errorf("scores: %+v", r)
		}
		if r.InfluenceMin <= 0 || r.SentBytes < 14440 || len(r.ModelHash) != 32 {
			t.Errorf("exchange: %+v", r)
		}
		for _, file := range []string{"events.jsonl", "peers/0/events.jsonl", "peers/2/identity.key", "peers/2/checkpoints"} {
			if _, err := os.Stat(filepath.Join(p.Dir, file)); err != nil {
				t.Error(err)
			}
		}
		if last := lastLine(t, filepath.Join(p.Dir, "peers/1/events.jsonl")); last["ev"] != "run.end" {
			t.Errorf("the last event of a peer is %v", last)
		}
	})
}

func lastLine(t *testing.T, path string) map[string]any {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	var fields map[string]any
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &fields); err != nil {
		t.Fatal(err)
	}
	return fields
}

// A killed peer restarts from its checkpoint while the others continue. The steps of both incarnations count.
func TestKillAndRestart(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		// The restart in the schedule is never due. It makes the peers save every second.
		p := stagedPlan(t, name, "schedule=[{at: 0s, do: slow, peers: 0, compute: 2x}]")
		p.Actions = append(p.Actions, testnet.Action{At: time.Hour, Do: testnet.Restart})
		saved := stage{what: "a checkpoint", met: func(testnet.Moment) bool {
			found, _ := filepath.Glob(filepath.Join(p.Dir, "peers/0", checkpointDir, "ckpt-*[1-9]*", "manifest.json"))
			return len(found) > 0
		}}
		r := runStages(t, runtime, p,
			logged(p, "0", startEvent),
			saved.then(testnet.Action{Do: testnet.Kill}, testnet.Action{Do: testnet.Restart}),
			logged(p, "0", startEvent, startEvent, stepEvent))
		if starts := startsIn(t, eventsOf(p, "0")); len(starts) != 2 || starts[1] == 0 || r.Steps <= starts[1] {
			t.Errorf("peer 0 started at steps %v; result %+v", starts, r)
		}
		journal, err := os.ReadFile(filepath.Join(p.Dir, eventsFile))
		if err != nil || strings.Count(string(journal), "perturb.begin") != 3 {
			t.Error("the journal does not have three actions", err)
		}
	})
}

const joinAndLeave = "schedule=[{at: 500ms, do: join, peers: 0}, {at: 1s, do: leave, peers: 1}]"

// A joining peer is absent at first and fetches the state of the run, and a leaving peer shuts down gracefully.
func TestJoinAndLeave(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := stagedPlan(t, name, joinAndLeave)
		r := runStages(t, runtime, p, logged(p, "1", endEvent), logged(p, "0", `"ev":"state.fetch"`, stepEvent))
		starts, last := startsIn(t, eventsOf(p, "0")), lastLine(t, eventsOf(p, "1"))
		if len(starts) != 1 || last["ev"] != "run.end" || last["reason"] == "killed" {
			t.Errorf("peer 0 started %d times, the last event of peer 1 is %v", len(starts), last)
		}
		if r.Peers != 3 || r.Steps == 0 {
			t.Errorf("result %+v", r)
		}
	})
}

// startsIn returns the step counts at which a peer started, according to its log.
func startsIn(t *testing.T, path string) []uint64 {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var starts []uint64
	for line := range strings.Lines(string(text)) {
		var start struct {
			Event string `json:"ev"`
			Steps uint64 `json:"steps"`
		}
		if json.Unmarshal([]byte(line), &start) == nil && start.Event == "run.start" {
			starts = append(starts, start.Steps)
		}
	}
	return starts
}

func TestPause(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := stagedPlan(t, name)
		paused := sync.OnceValue(time.Now) // the first call follows the pause
		second := stage{what: "a pause", met: func(testnet.Moment) bool { return time.Since(paused()) >= time.Second }}
		silent := stage{what: "a gap of 0.7 s in the log of peer 0", met: func(testnet.Moment) bool {
			return longestGap(t, eventsOf(p, "0")) >= 0.7
		}}
		runStages(t, runtime, p,
			logged(p, "0", stepEvent).then(testnet.Action{Do: testnet.Pause}),
			second.then(testnet.Action{Do: testnet.Resume}),
			silent)
	})
}

func TestRealNetworksCannotBeCut(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	p := plan(t, "runtime=process")
	p.Actions = []testnet.Action{{Do: testnet.Partition, Side: 1}}
	for name, runtime := range runtimes {
		if _, err := runtime.Run(t.Context(), p); err == nil || !strings.Contains(err.Error(), "use runtime: virtual") {
			t.Errorf("%s was cut: %v", name, err)
		}
	}
}

// longestGap returns the longest time between two events of a log that may still be written, in seconds.
func longestGap(t *testing.T, path string) float64 {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var gap, before float64
	complete := text[:bytes.LastIndexByte(text, '\n')+1]
	for line := range strings.Lines(string(complete)) {
		var event struct {
			At float64 `json:"t"`
		}
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatal(err)
		}
		gap, before = max(gap, event.At-before), event.At
	}
	return gap
}

// Neighbours reject an attacker's estimates, and the metrics exclude it.
func TestAttackers(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := stagedPlan(t, name, "peers.groups.slow.attack=explode")
		runStages(t, runtime, p, logged(p, "0", `"reason":"exploded"`))
	})
}

var diverging = []string{"train.lr=1e5", "train.weight_decay=1e3"}

// If all peers diverge and leave, the run still ends normally.
func TestPeersThatDivergeLeave(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		p := plan(t, append([]string{"runtime=" + string(name), "train.stop.time=3s"}, diverging...)...)
		if r, err := runtime.Run(t.Context(), p); err != nil {
			t.Errorf("%v, %+v", err, r)
		}
	})
}

func TestStopAtSteps(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	eachRuntime(t, func(t *testing.T, name testnet.RuntimeName, runtime testnet.Runtime) {
		r, err := runtime.Run(t.Context(), plan(t, "runtime="+string(name), "train.stop={time: 1m, steps: 30}"))
		if err != nil || r.Time >= 60 || r.Steps < 30 {
			t.Errorf("%v, %+v", err, r)
		}
	})
}

// Plan.Orders are applied while the network runs.
func TestOrders(t *testing.T) {
	t.Parallel()
	p := stagedPlan(t, testnet.InProcess)
	atOnce := stage{what: "an evaluation", met: func(testnet.Moment) bool { return true }}
	kill, slow := testnet.Action{Do: testnet.Kill, Peer: 1}, testnet.Action{Do: testnet.Slow, Peer: 0, Factor: 5}
	if r := runStages(t, InProcess{}, p, atOnce.then(kill, slow)); r.Orders != 2 {
		t.Errorf("the result counts %d orders", r.Orders)
	}
	if last := lastLine(t, filepath.Join(p.Dir, "peers/1/events.jsonl")); last["reason"] != "killed" {
		t.Errorf("the last event of peer 1 is %v", last)
	}
}

// An interrupted run leaves no process and no temporary folder.
func TestInterrupt(t *testing.T) {
	testkit.Process(t)
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for name, runtime := range runtimes {
		ctx, cancel := context.WithCancel(t.Context())
		p := plan(t, "runtime="+string(name), "train.stop.time=1m")
		p.Watch = func(testnet.Moment) { cancel() }
		if _, err := runtime.Run(ctx, p); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: error %v", name, err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%s left behind: %v %v", name, left, err)
		}
		cancel()
	}
}

func TestLeadGrowsWithThePeers(t *testing.T) {
	t.Parallel()
	few, many := &testnet.Plan{Members: make([]testnet.Member, 2)}, &testnet.Plan{Members: make([]testnet.Member, 200)}
	if few, many := leadOf(few, time.Second), leadOf(many, time.Second); few < time.Second/2 || many < 10*few {
		t.Errorf("leads %v and %v", few, many)
	}
}
