package node

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
)

// agentFile returns the configuration of a loopback agent that trains the digits.
func agentFile(dir, name string, peers ...string) settings.File {
	return settings.File{Name: name + ".yaml", Text: fmt.Appendf(nil, `
version: 1
run: test
name: %s
identity: {key_file: %s}
network:
  listen: [/ip4/127.0.0.1/tcp/0]
  peers: [%s]
  discovery: {mdns: false}
  dead_after: 1m
train:
  recipe: quorum
  eval_every: 0
checkpoint: {dir: %s, every: 500ms}
worker: {compute: {step: 2ms}}
observe: {http: "127.0.0.1:0", events: {file: %s, level: step}}
`, name, filepath.Join(dir, "identity.key"), strings.Join(peers, ", "), filepath.Join(dir, "ckpt"),
		filepath.Join(dir, "events.jsonl"))}
}

func agentConfig(t testing.TB, name string, peers ...string) *Config {
	t.Helper()
	c, _, err := Load(settings.Sources{Files: []settings.File{agentFile(t.TempDir(), name, peers...)}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func setStep(c *Config, step time.Duration) { c.Worker.Compute.Step.Duration = settings.Duration(step) }

func open(t testing.TB, c *Config) *Node {
	t.Helper()
	n, err := Open(c, Options{Version: "test", Minimal: true, Say: logTo(t, c.Name)})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// logTo returns an Options.Say that writes to the log of a test.
func logTo(t testing.TB, name string) func(string, ...any) {
	return func(format string, args ...any) { t.Logf(name+": "+format, args...) }
}

// running is a node whose Run is in progress.
type running struct {
	*Node
	kill   context.CancelCauseFunc
	done   chan struct{}
	result Result
	err    error
}

// longestRun ends a node that a test would otherwise wait for until the whole package times out.
const longestRun = 3 * time.Minute

// start runs a node. It kills one that outlasts its test.
func start(t testing.TB, n *Node) *running {
	ctx, kill := context.WithCancelCause(context.Background())
	limit := time.AfterFunc(longestRun, func() { kill(ErrKilled) })
	r := &running{Node: n, kill: kill, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		defer limit.Stop()
		r.result, r.err = n.Run(ctx)
	}()
	t.Cleanup(r.crash)
	return r
}

func (r *running) stop(t testing.TB) Result {
	t.Helper()
	r.kill(nil)
	return r.wait(t)
}

// crash ends the node without a goodbye or a checkpoint.
func (r *running) crash() {
	r.kill(ErrKilled)
	<-r.done
}

// awaitSteps waits until the node is some steps further.
func (r *running) awaitSteps(t testing.TB, steps uint64) {
	t.Helper()
	until := r.Estimate().Steps + steps
	testkit.Eventually(t, "steps of "+r.config.Name, func() bool { return r.Estimate().Steps >= until })
}

// wait returns the result of a run that must end without an error.
func (r *running) wait(t testing.TB) Result {
	t.Helper()
	<-r.done
	if r.err != nil {
		t.Fatal(r.err)
	}
	return r.result
}

// console records a node's console output.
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

func (s *console) eventually(t *testing.T, want string) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("output:\n%s", s.text())
		}
	})
	testkit.Eventually(t, want, func() bool { return strings.Contains(s.text(), want) })
}

// startWithConsole opens and runs a node and records its output in s.
func startWithConsole(t *testing.T, c *Config, s *console) *running {
	t.Helper()
	n, err := Open(c, Options{Version: "test", Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	return start(t, n)
}

// soloConfig configures an agent without peers or pacing.
func soloConfig(t *testing.T) *Config {
	c := agentConfig(t, "alone")
	c.Worker.Compute = settings.Compute{}
	return c
}

// runToEnd runs an agent until it stops and returns its result and output.
func runToEnd(t *testing.T, c *Config) (Result, string, error) {
	t.Helper()
	var s console
	n, err := Open(c, Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, n)
	<-r.done
	return r.result, s.text(), r.err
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
