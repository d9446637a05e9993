package e2e

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
	"github.com/starling-ml/starling/vec"
)

func init() { commands["large"] = largeScript }

// largeScript is a training script, `large PARAMS N STEP`, whose initial model and optimum both depend on N. To save
// time it trains one parameter in 64. It ends when the file "end" exists.
func largeScript() {
	params, _ := strconv.Atoi(os.Args[1])
	n, _ := strconv.Atoi(os.Args[2])
	step, _ := time.ParseDuration(os.Args[3])
	if err := trainLarge(params, float32(n), step); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func trainLarge(params int, n float32, step time.Duration) error {
	specs := []tensor.Spec{{Name: "w", Shape: []int{params}, Type: tensor.F32}}
	c, err := remote.Attach(os.Getenv("STARLING_SOCKET"), remote.Shared, specs)
	if err != nil {
		return err
	}
	c.StateReader = func() (io.Reader, int64) { return bytes.NewReader(c.Tensor(0)), int64(4 * params) }
	c.RestoreFrom = func(io.Reader, int64) {}
	x := tensor.NewLayout(specs).Plain(c.Tensor(0))
	for i := range x {
		x[i] = 1 + n
	}
	for steps := 0; ; steps++ {
		if answer, err := c.Turn(min(steps, 1), 1); err != nil || answer == remote.Stop {
			return err
		}
		if steps == 0 {
			fmt.Fprintf(os.Stderr, "script %d starts from at most %g\n", os.Getpid(), vec.Peak(x))
		}
		if _, err := os.Stat("end"); err == nil {
			return c.Bye(true, "")
		}
		for i := 0; i < len(x); i += 64 {
			x[i] += (1 + n/10 - x[i]) / 10
		}
		time.Sleep(step)
	}
}

// largePeer is an agent that runs largeScript.
type largePeer struct {
	*agentProcess
	peak atomic.Int64 // of RssAnon, in bytes
}

func newLargePeer(tb testing.TB, params, n int, step string) *largePeer {
	return &largePeer{agentProcess: newAgentProcess(tb, "name: p%d\ntopology: {graph: full}\ncheckpoint: {every: 1s}\n"+
		"worker: {kind: exec, command: [large, '%d', '%d', %s]}\n", n, params, n, step)}
}

// up starts the agent and samples its memory.
func (p *largePeer) up(args ...string) string {
	address := p.agentProcess.up(args...)
	status, rss := fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid), regexp.MustCompile(`RssAnon:\s+(\d+)`)
	go func() {
		for ; ; time.Sleep(20 * time.Millisecond) {
			text, _ := os.ReadFile(status)
			match := rss.FindSubmatch(text)
			if match == nil {
				return
			}
			kb, _ := strconv.ParseInt(string(match[1]), 10, 64)
			p.peak.Store(max(p.peak.Load(), kb<<10))
		}
	}()
	return address
}

// script waits for the nth start of the script, checks that it has the first peer's model, and returns its process ID.
func (p *largePeer) script(nth int) (pid int) {
	p.tb.Helper()
	var peak float64
	line := p.find(fmt.Sprintf(`(?s)(?:.*?(script \d+ starts from at most \S+)\n){%d}`, nth))
	if _, err := fmt.Sscanf(line, "script %d starts from at most %g", &pid, &peak); err != nil || peak > 1.5 {
		p.tb.Fatalf("%s, %v:\n%s", line, err, p.log())
	}
	return pid
}

func (p *largePeer) awaitCheckpoint() {
	p.until("a checkpoint", func() bool {
		saved, _ := filepath.Glob(filepath.Join(p.dir, "checkpoints", "ckpt-*"))
		return saved != nil
	})
}

func TestLargeModelSurvivesKills(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const params = 25_000_000
	var peers [4]*largePeer
	for n := range peers {
		peers[n] = newLargePeer(t, params, n, "50ms")
	}
	a, b, c, d := peers[0], peers[1], peers[2], peers[3]
	first := a.up()
	a.find(`(auto selects trickle)`)
	second := b.up("--peer", first)
	b.script(1)
	a.awaitCheckpoint()
	b.awaitCheckpoint()

	// The limit makes the fetch take three seconds, in which a donor dies.
	c.up("--peer", first, "--peer", second, "--set", fmt.Sprintf("network.download_limit=%dkbit", 32*params/3000))
	if c.find(`fetching +\d+ % of .* MB/s from (p\d)`) == "p1" {
		a, b, second = b, a, first
	}
	a.kill()
	c.script(1)
	a.up("--peer", second)
	a.find(`(resumed +ckpt-)`)
	a.script(1)

	if err := syscall.Kill(b.script(1), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	d.up("--peer", second)
	b.script(2)
	d.script(1)
	for _, p := range peers {
		p.find(`(members +4)`)
	}
	for _, p := range peers {
		if err := os.WriteFile(filepath.Join(p.dir, "end"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for n, p := range peers {
		p.succeeds()
		if model := readParams(t, filepath.Join(p.dir, "checkpoints")); len(model) != params || !vec.Finite(model) {
			t.Errorf("p%d has saved %d parameters, or one that is not finite", n, len(model))
		}
		t.Logf("p%d: RssAnon %d MB", n, p.peak.Load()/1e6)
		if p.peak.Load() > int64(2*params)+100e6 {
			t.Errorf("p%d used too much memory:\n%s", n, p.log())
		}
	}
}
