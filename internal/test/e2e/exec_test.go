package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/remote"
	"github.com/starling-ml/starling/train/tensor"
)

// scripted returns a new folder and the arguments that run a peer in it whose script is loop.
func scripted(t *testing.T) (dir string, args []string) {
	t.Helper()
	config := initAgent(t, "a.yaml")
	return filepath.Dir(config), []string{
		"exec", "-f", config, "--http", "", "--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false",
		"--set", "checkpoint.every=100ms", "--", "loop",
	}
}

// appears waits for a file.
func appears(t *testing.T, pattern string) {
	t.Helper()
	testkit.Eventually(t, pattern, func() bool {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		return len(found) > 0
	})
}

// A script that its agent started ends with it, whatever happens to the agent, and both go on from the last checkpoint.
func TestAScriptEndsWithItsAgent(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("there nobody ends orphans")
	}
	dir, args := scripted(t)
	agent, out := start(t, "recipe", append(args, "1000000000")...)
	appears(t, filepath.Join(dir, "*", "ckpt-*", "trainer.bin"))
	if err := agent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = agent.Wait() // until nobody can write to its output any more; that it was killed is an error
	if got := out.String(); !strings.HasPrefix(got, "begins at step 0 with 0 of its own") {
		t.Errorf("the script said %s", got)
	}
	agent, out = start(t, "resumed", append(args, "10")...)
	if err := agent.Wait(); err != nil {
		t.Fatal(err)
	}
	var step, own int
	if _, err := fmt.Sscanf(out.String(), "begins at step %d with %d of its own", &step, &own); step == 0 || step != own {
		t.Errorf("then it said %s, %v", out, err)
	}
}

// Who waits for a script that hangs learns what for, and need not wait.
func TestAScriptThatHangs(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	dir, args := scripted(t)
	sign := filepath.Join(dir, "hangs")
	interrupt := func(agent *exec.Cmd) {
		if err := agent.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
	}
	agent, _, lines := launch(t, append(args, "hang", sign)...)
	await(t, lines, "recipe")
	appears(t, sign)
	interrupt(agent)
	await(t, lines, "to end its step; a second Ctrl-C exits at once, without a checkpoint")
	interrupt(agent)
	if err := agent.Wait(); agent.ProcessState.ExitCode() != exitInterrupted {
		t.Errorf("got %v", err)
	}

	agent, _, lines = launch(t, append(slices.Insert(args, 1, "--set", "train.stop.steps=10"), "linger")...)
	await(t, lines, "to save its model and end; Ctrl-C ends it at once")
	interrupt(agent)
	await(t, lines, "done       reached the step limit (train.stop.steps) at step 1")
	if err := agent.Wait(); err != nil {
		t.Errorf("got %v", err)
	}
}

// A script joins the agent of its configuration that waits for one, and one that fails there before it has trained is
// not tried again.
func TestAScriptJoinsTheAgentThatRuns(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	_, args := scripted(t)
	args = slices.Insert(args, 1, "--set", "worker.kind=attach")
	agent, _ := start(t, "attaches at", append([]string{"up"}, args[1:len(args)-2]...)...)
	script, _, lines := launch(t, append(args, "crash")...)
	await(t, lines, "joins the agent at")
	await(t, lines, "the training script failed: loop crash: exit status 3; its last lines:")
	if err := script.Wait(); script.ProcessState.ExitCode() != exitWorker {
		t.Errorf("got %v", err)
	}
	script, out := start(t, "joins the agent at", append(args, "10")...)
	if err := script.Wait(); err != nil || !strings.HasPrefix(out.String(), "begins at step 0") {
		t.Errorf("the script said %s, %v", out, err)
	}
	if err := agent.Process.Signal(os.Interrupt); err != nil { // it would wait for the next script
		t.Fatal(err)
	}
	if err := agent.Wait(); err != nil {
		t.Errorf("the agent: %v", err)
	}
}

// loop is a training script for the tests of this package: loop STEPS trains a line and ends, loop STEPS WHY fails
// then, loop crash fails at once, and loop nan spoils its parameters. loop hang FILE writes a file and does no other
// step; loop linger does not end when the run is over.
func loop() {
	if err := runLoop(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "loop:", err)
		os.Exit(3)
	}
}

func runLoop(args []string) error {
	width := 2
	if os.Getenv("WIDTH") != "" {
		width, _ = strconv.Atoi(os.Getenv("WIDTH"))
	}
	if args[0] == "crash" {
		return fmt.Errorf("out of memory")
	}
	c, err := remote.Attach(os.Getenv("STARLING_SOCKET"), remote.Shared,
		[]tensor.Spec{{Name: "w", Shape: []int{width}, Type: tensor.F32}})
	if err != nil {
		return err
	}
	defer runtime.KeepAlive(c) // the garbage collector closes a socket that nothing refers to
	done := 0
	signals, stop := subprocess.UserSignals()
	defer stop()
	c.State = func() []byte { return []byte(strconv.Itoa(done)) }
	c.Restore = func(state []byte) { done, _ = strconv.Atoi(string(state)) }
	w := make([]float32, width)
	steps, loss := 0, 0.0
	end, err := strconv.Atoi(args[0])
	if err != nil {
		end = 1 << 30
	}
	for {
		answer, err := c.Turn(steps, loss)
		if err != nil {
			return err
		}
		if steps == 0 {
			tensor.F32.Read(w, c.Tensor(0))
			fmt.Printf("begins at step %d with %d of its own, at %.1f\n", c.Place.Step, done, w[0])
			end += done
		}
		if done == end && len(args) > 1 {
			return fmt.Errorf("%s", args[1])
		}
		if answer == remote.Stop && args[0] == "linger" {
			hang()
		}
		if answer == remote.Stop || done == end {
			return c.Bye(true, "")
		}
		tensor.F32.Read(w, c.Tensor(0))
		loss = float64((w[0] - 3) * (w[0] - 3))
		w[0] += (3 - w[0]) / 100
		if args[0] == "nan" {
			w[0] /= 0 * w[1]
		}
		tensor.F32.Write(c.Tensor(0), w)
		if args[0] == "hang" {
			_ = os.WriteFile(args[1], nil, 0o600) // a test waits for it
			hang()
		}
		done++
		steps = 1
		select {
		case <-signals:
			end = done
		default:
		}
		if err := c.Log(map[string]float64{"eval/loss": loss}); err != nil {
			return err
		}
	}
}

// hang blocks for ever. It collects garbage first, so that a socket that would not stay open fails every test run.
func hang() {
	runtime.GC()
	select {}
}
