package node

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/settings"
)

// childVariable tells the test binary to run a node from a folder instead of the tests.
const childVariable = "STARLING_TEST_NODE"

func TestMain(m *testing.M) {
	if given := os.Getenv(childVariable); given != "" {
		dir, peers, _ := strings.Cut(given, " ")
		child(dir, strings.Fields(peers)...)
		return
	}
	testkit.Overlap(12)
	ballast := make([]byte, 64<<20) // see testkit.RunWithBallast
	defer runtime.KeepAlive(ballast)
	goleak.VerifyTestMain(m)
}

// child runs a node until it is killed.
func child(dir string, peers ...string) {
	c, _, err := Load(settings.Sources{Files: []settings.File{agentFile(dir, "child", peers...)}})
	if err == nil {
		var n *Node
		say := func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
		if n, err = Open(c, Options{Minimal: true, Say: say}); err == nil {
			_, err = n.Run(context.Background())
		}
	}
	fmt.Println("ended", err)
}

// process is a node in a process of its own.
type process struct {
	cmd   *exec.Cmd
	lines chan string
	said  string // the lines that await has read
}

func launch(t *testing.T, dir string, peers []string) *process {
	t.Helper()
	p := &process{cmd: exec.Command(os.Args[0]), lines: make(chan string, 1000)}
	p.cmd.Env = append(os.Environ(), childVariable+"="+dir+" "+strings.Join(peers, " "))
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go p.read(out)
	t.Cleanup(func() { p.kill() })
	return p
}

func (p *process) read(out io.Reader) {
	defer close(p.lines)
	for in := bufio.NewScanner(out); in.Scan(); {
		p.lines <- in.Text()
	}
}

// kill sends SIGKILL and waits for the process.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may be dead
	_ = p.cmd.Wait()         // it was killed, which is an error
}

// await returns the first line that begins with a word.
func (p *process) await(t *testing.T, word string) string {
	t.Helper()
	for line := range p.lines {
		t.Log("child: " + line)
		p.said += line + "\n"
		if strings.HasPrefix(line, word) {
			return line
		}
	}
	t.Fatalf("the process ended without a line %q", word)
	return ""
}

func TestKilledProcessResumes(t *testing.T) {
	t.Parallel()
	a := start(t, open(t, agentConfig(t, "a")))
	b := start(t, open(t, agentConfig(t, "b", a.Addrs()...)))
	dir := t.TempDir()
	first := launch(t, dir, a.Addrs())
	first.await(t, "joined")
	awaitCheckpoint(t, dir)
	first.kill()
	before := [2]uint64{a.Estimate().Steps, b.Estimate().Steps}
	testkit.Eventually(t, "the others go on", func() bool {
		return a.Estimate().Steps > before[0]+20 && b.Estimate().Steps > before[1]+20
	})

	second := launch(t, dir, a.Addrs())
	resumed := second.await(t, "resumed")
	var name string
	var step, round uint64
	if _, err := fmt.Sscanf(resumed, "resumed %s at step %d, round %d", &name, &step, &round); err != nil || step == 0 {
		t.Errorf("%q: %v", resumed, err)
	}
	second.await(t, "joined")
	for _, r := range []*running{a, b} {
		r.stop(t)
	}
}

// losses returns the training losses in an agent's event log, one slice per start.
func losses(t *testing.T, c *Config) [][]float64 {
	t.Helper()
	text, err := os.ReadFile(string(c.Observe.Events.File))
	if err != nil {
		return nil // it has not begun
	}
	var lives [][]float64
	for line := range strings.Lines(string(text)) {
		if !strings.Contains(line, `"ev":"step"`) && !strings.Contains(line, `"ev":"run.start"`) {
			continue // decoding all lines would take most of the test's time
		}
		var e struct {
			Ev   string
			Loss float64
		}
		switch err := json.Unmarshal([]byte(line), &e); {
		case err != nil: // cut by the kill
		case e.Ev == "run.start":
			lives = append(lives, nil)
		case e.Ev == "step":
			lives[len(lives)-1] = append(lives[len(lives)-1], e.Loss)
		}
	}
	return lives
}

func mean(x []float64) float64 {
	sum := 0.0
	for _, v := range x {
		sum += v
	}
	return sum / float64(len(x))
}

func TestWholeMeshResumesAfterKill(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	life := func() (all []*process) {
		first := launch(t, dirs[0], nil)
		_, address, _ := strings.Cut(first.await(t, "listening"), " ")
		all = append(all, first)
		for _, dir := range dirs[1:] {
			all = append(all, launch(t, dir, []string{strings.TrimSpace(address)}))
		}
		return all
	}
	mesh := life()
	for _, dir := range dirs {
		awaitCheckpoint(t, dir)
	}
	for _, p := range mesh {
		p.kill()
	}
	for _, p := range life() {
		p.await(t, "joined")
		if !strings.Contains(p.said, "resumed ") {
			t.Errorf("a peer has not resumed:\n%s", p.said)
		}
	}
}

// awaitCheckpoint waits until the agent in a folder has a checkpoint.
func awaitCheckpoint(t *testing.T, dir string) {
	t.Helper()
	testkit.Eventually(t, "a checkpoint", func() bool {
		found, err := filepath.Glob(filepath.Join(dir, "ckpt", "ckpt-*"))
		return err == nil && len(found) > 0
	})
}

func TestAKilledMeshKeepsWhatItHasLearned(t *testing.T) {
	testkit.Slow(t)
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		const some = 10 // blocks over which a loss is averaged
		configs := []*Config{sim.config(t, "a"), sim.config(t, "b"), sim.config(t, "c")}
		life := func() (all []*running) {
			for _, c := range configs {
				c.Observe.Events.Level = "step"
				if all != nil {
					c.Network.Peers = all[0].Addrs()
				}
				all = append(all, start(t, open(t, c)))
			}
			return all
		}
		mesh := life()
		for _, c := range configs {
			awaitLosses(t, c, "a peer learns", func(lives [][]float64) bool {
				return lives != nil && len(lives[0]) > 10*some && mean(lives[0][len(lives[0])-some:]) < 0.4*mean(lives[0][:some])
			})
		}
		for _, r := range mesh {
			r.crash()
		}
		life()
		for _, c := range configs {
			lives := awaitLosses(t, c, "a peer trains again", func(lives [][]float64) bool {
				return len(lives) == 2 && len(lives[1]) > some
			})
			// Only the first peer started untrained, at a loss of ln 10.
			if begun, again := losses(t, configs[0])[0][0], lives[1][0]; again > begun/2 {
				t.Errorf("the loss was %.3f at first, and begins again at %.3f", begun, again)
			}
		}
	})
}

// awaitLosses returns the losses in an agent's log as soon as they meet a condition.
func awaitLosses(t *testing.T, c *Config, what string, met func([][]float64) bool) (lives [][]float64) {
	t.Helper()
	testkit.Retry(t, what, func() error {
		if lives = losses(t, c); !met(lives) {
			return fmt.Errorf("the losses are %.2f", lives)
		}
		return nil
	})
	return lives
}
