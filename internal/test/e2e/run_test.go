//go:build linux || darwin

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/vec"
)

// lineScript learns the weights 0 to 3. While the file in HOLD exists, the second half of its run is slow, and the
// peer in FAIL_ON does not fail yet.
const lineScript = `import json, os, sys, time
import numpy as np
import starling

json.dump({"args": sys.argv[1:], "env": dict(os.environ), "agent": os.getppid(), "files": sorted(os.listdir()),
           "package": starling.__file__}, open("seen.json", "w"))
if os.environ.get("FAIL_ON", "nobody") in os.getcwd():
    while os.path.exists(os.environ["HOLD"]):
        time.sleep(0.01)
    raise ValueError("no data on this host")
if os.environ.get("HANG_ON", "nobody") in os.getcwd():
    print("hanging")
    time.sleep(3600)
sleep, pauses = time.sleep, []
time.sleep = lambda seconds: (pauses.append(seconds), sleep(seconds))
model, random = {"w": np.zeros(4, np.float32)}, np.random.default_rng()
with starling.session(model) as mesh:
    for step in starling.steps(1200):
        if os.environ.get("LEAVE_ON", "nobody") in os.getcwd() and step > 5:
            break
        x = random.normal(size=(8, 4))
        error = x @ (model["w"] - np.arange(4))
        model["w"] -= 0.008 * (x.T @ error / 8).astype(np.float32)
        mesh.step(float(error @ error / 8))
        if step >= 600 and os.path.exists(os.environ["HOLD"]):
            print("held")
            time.sleep(0.3)
print("slowed:", len(pauses) > 100)
`

// A workplace is a project folder, and programs that come first on the PATH.
type workplace struct {
	*testing.T
	root, bin, python string
}

func newWorkplace(t *testing.T) *workplace {
	t.Helper()
	t.Parallel()
	w := &workplace{T: t, root: filepath.Join(t.TempDir(), `my "best": project`), bin: t.TempDir()}
	w.python = testkit.Python(t, "numpy")
	testkit.LocalSSH(t, w.bin)
	w.write("train.py", lineScript)
	t.Cleanup(func() {
		if _, err := os.Stat(filepath.Join(w.root, ".starling/run.json")); err == nil {
			w.start("stop").Wait()
		}
	})
	return w
}

func (w *workplace) write(name, text string) {
	w.Helper()
	if !filepath.IsAbs(name) {
		name = filepath.Join(w.root, name)
	}
	if os.MkdirAll(filepath.Dir(name), 0o700) != nil || os.WriteFile(name, []byte(text), 0o600) != nil {
		w.Fatalf("cannot write %s", name)
	}
}

func (w *workplace) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(w.root, name))
	return string(text)
}

func (w *workplace) hold() string { return filepath.Join(w.bin, "hold") }

// A runCommand is a command of the launcher, with its output in a file.
type runCommand struct {
	*exec.Cmd
	t    *testing.T
	file string
}

func (w *workplace) start(args ...string) runCommand {
	w.Helper()
	out, err := os.CreateTemp(w.bin, "output")
	if err != nil {
		w.Fatal(err)
	}
	defer out.Close()
	c := runCommand{exec.Command("starling", append([]string{"run"}, args...)...), w.T, out.Name()}
	c.Dir, c.Stdout, c.Stderr = w.root, out, out
	c.Env = append(os.Environ(), "PATH="+w.bin+":"+os.Getenv("PATH"), "HOLD="+w.hold(), "TOKEN=a secret")
	if err := c.Start(); err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { c.Process.Kill() })
	return c
}

func (w *workplace) train(flags string, args ...string) runCommand {
	w.Helper()
	return w.start(append(append(strings.Fields(flags), "--http=", "--", w.python, "train.py"), args...)...)
}

func (c runCommand) output() string {
	text, _ := os.ReadFile(c.file)
	return string(text)
}

func (c runCommand) has(pattern string) error {
	if !regexp.MustCompile("(?m)" + pattern).MatchString(c.output()) {
		return fmt.Errorf("no line matches %q in:\n%s", pattern, c.output())
	}
	return nil
}

func (c runCommand) await(pattern string) runCommand {
	c.t.Helper()
	testkit.Retry(c.t, c.String(), func() error { return c.has(pattern) })
	return c
}

func (c runCommand) finish(code int, patterns ...string) {
	c.t.Helper()
	defer time.AfterFunc(testkit.Timeout, func() { c.Process.Kill() }).Stop()
	if c.Wait(); c.ProcessState.ExitCode() != code {
		c.t.Fatalf("%s: %v, want code %d:\n%s", c, c.ProcessState, code, c.output())
	}
	for _, pattern := range patterns {
		if err := c.has(pattern); err != nil {
			c.t.Error(err)
		}
	}
}

type seenByScript struct {
	Args, Files []string
	Env         map[string]string
	Agent       int
	Package     string
}

// seen fetches what a peer's script has noted at its start.
func (w *workplace) seen(peer string) (s seenByScript) {
	w.Helper()
	w.start("fetch", peer, "--file", "seen.json").finish(0, `^wrote +\.starling/files/`+peer+`/seen.json$`)
	if err := json.Unmarshal([]byte(w.read(".starling/files/"+peer+"/seen.json")), &s); err != nil {
		w.Fatal(err)
	}
	return s
}

// checkTrained requires a file with the four weights of lineScript, of which none has kept its initial value.
func (w *workplace) checkTrained(name string) {
	w.Helper()
	weights := readParams(w, filepath.Join(w.root, name))
	if len(weights) != 4 || !vec.Finite(weights) || slices.Contains(weights, 0) {
		w.Fatalf("%s holds %v, want four trained weights", name, weights)
	}
}

func (w *workplace) checkEnded(peers ...string) {
	w.Helper()
	for _, peer := range peers {
		if pid := w.seen(peer).Agent; syscall.Kill(pid, 0) == nil {
			w.Errorf("the agent of %s still runs as process %d", peer, pid)
		}
	}
}

func TestRunOnThisMachine(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	testkit.WriteProgram(t, filepath.Join(w.bin, "nvidia-smi"), "#!/bin/sh\necho 0; echo 1\n")
	w.write("model.safetensors", "the user's own")
	w.write(".gitignore", "*.safetensors\nold/\n")
	w.write("old/notes", "")
	const flags = "--peers 2 --slow peer-2=2 --link 8Mbit --env TOKEN --env A=b=c"
	w.train(flags).finish(0, `^project +2 files, .* also gets .* ignored files$`, `^checked +peer-2: Python 3`,
		`^result +step 1200 of 1200`, `^model +model-2.safetensors \(1 tensor\), the same on all peers$`)
	w.checkTrained("model-2.safetensors")
	if got := w.read("model.safetensors"); got != "the user's own" {
		t.Errorf("the user's file has become %.20q", got)
	}
	for i, slowdown := range []string{"", "2"} {
		seen := w.seen(fmt.Sprint("peer-", i+1))
		want := map[string]string{"TOKEN": "a secret", "A": "b=c", "STARLING_SLOWDOWN": slowdown}
		if _, limited := os.LookupEnv("CUDA_VISIBLE_DEVICES"); !limited {
			want["CUDA_VISIBLE_DEVICES"] = strconv.Itoa(i)
		}
		for name, value := range want {
			if seen.Env[name] != value {
				t.Errorf("peer %d has %s=%q, want %q", i+1, name, seen.Env[name], value)
			}
		}
		if !strings.Contains(seen.Package, "/.starling/peers/") {
			t.Errorf("peer %d has imported %s", i+1, seen.Package)
		}
		w.start("logs", fmt.Sprint("peer-", i+1)).finish(0, "^slowed: "+[]string{"False", "True"}[i])
		if got := strings.Join(seen.Files, " "); got != ".gitignore model.safetensors old train.py" {
			t.Errorf("peer %d has the files %s", i+1, got)
		}
	}

	w.train(flags).finish(0, `^done +run .* has finished`)
	w.train(flags+" --resume").finish(0, `^resumed `, `^model +model-2.safetensors`, `has trained nothing more: --fresh`)
	w.train("--peers 1 -o tuned.npz", "--other").finish(0, `^started +run`, `^model +tuned.npz`)
	w.checkTrained("model-2.safetensors")
}

func TestRunStopsAndResumes(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.write(w.hold(), "")
	first := w.train("--peers 2").await(`^peer-1 +\| held`)
	first.Process.Signal(syscall.SIGHUP)
	first.finish(exitInterrupted, `^detached +the run continues`)

	second := w.train("--peers 2").await(`^attached +to run`).await(`^peer-2 +training`)
	w.train("--peers 2 --resume", "--lr=1").finish(exitUsage, `still training with another command`)
	agent := w.seen("peer-2").Agent
	syscall.Kill(agent, syscall.SIGKILL)
	testkit.Eventually(t, "the killed agent has rejoined", func() bool {
		return strings.Count(w.read(".starling/logs/peer-2.log"), "\njoined ") > 1
	})
	w.start("add", "--peers", "1").finish(0, `^started +peer-3 in run`)
	second.await(`^peer-3 +training`)
	second.Process.Signal(os.Interrupt)
	second.finish(exitInterrupted, `^stopped +the command that started the run resumes it`)
	w.checkEnded("peer-1", "peer-2", "peer-3")

	w.start("logs", "peer-3").finish(0, `^held$`, `^done +stopped at step`)
	w.start("fetch", "-o", "early.safetensors").finish(0, `a checkpoint of peer-\d from before the end of the run$`)
	w.start("attach", "--http=").finish(exitFailed, `^peer-1 +stopped$`, `the run was stopped`)
	w.train("--peers 2", "--lr=1").finish(exitUsage, `has another command \(.*train.py\): --resume .*--fresh`)
	w.train("--hosts elsewhere").finish(exitUsage, `has its model on other peers, such as peer-1`)

	w.train("--peers 2 --resume --detach", "--lr=1").finish(0, `^resumed `, `run attach shows the run`)
	last := w.start("attach", "--http=").await(`^progress +step ([6-9]\d\d|1\d\d\d) of 1200`)
	w.start("fetch").finish(0, `^model +model.safetensors .* from before the end`)
	other := w.start("attach", "--http=")
	os.Remove(w.hold())
	for _, c := range []runCommand{last, other} {
		c.finish(0, `^finished +peer-1, peer-2, peer-3$`, `^model +model.safetensors .*the same on all peers$`)
	}
	w.checkTrained("model.safetensors")
}

func TestRunEndsIfAScriptFailsAtItsStart(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.write(w.hold(), "")
	run := w.train("--peers 2 --env FAIL_ON=peer-2")
	testkit.Eventually(t, "the script of peer-1 has noted its agent", func() bool {
		return json.Valid([]byte(w.read(".starling/peers/peer-1/project/seen.json")))
	})
	os.Remove(w.hold())
	run.finish(exitWorker, `failed: peer-2$`, `ValueError: no data on this host`, `run logs peer-2 prints all its output`)
	w.checkEnded("peer-1", "peer-2")

	w.write("plain.py", "print('alone', file=open('result', 'w'))\n")
	w.start("--peers=2", "--http=", "--", w.python, "plain.py").finish(exitWorker,
		`^warning +peer-1, peer-2: plain.py does not mention starling`, `ended without joining: call starling.wrap`)
	w.checkFiles("result", "alone\n")
}

func TestRunBeginsWithoutAPeerThatEndsWhileLoading(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	run := w.train("--peers 2 --env HANG_ON=peer-1").await(`^peer-1 +\| hanging`)
	syscall.Kill(w.seen("peer-1").Agent, syscall.SIGTERM)
	run.finish(0, `^waiting +for peer-1`, `the run begins without peer-1`, `^finished +peer-2$`)
	w.checkTrained("model.safetensors")
}

func TestRunKeepsTextAsText(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	canary := filepath.Join(w.bin, "canary")
	touch := "$(touch " + canary + ")`touch " + canary + "`"
	w.write("hosts", fmt.Sprintf("\ufeff# two hosts\r\n-oProxyCommand=x dir=\"-it's a %s\"\r\n\"a; 'b' $(c)\"\r\n", touch))
	w.write("-rf "+`"'$HOME`, "")
	args := []string{"two words", "--hosts", `'"`, "", touch, "\n"}
	w.write(w.hold(), "")
	run := w.train("--hostfile hosts --env HOLD", args...).await(`^a-b-c +training`).await(`\| held`)
	for _, peer := range []string{"oProxyCommand-x", "a-b-c"} {
		seen := w.seen(peer)
		if fmt.Sprintf("%q", seen.Args) != fmt.Sprintf("%q", args) || seen.Files[0] != `-rf "'$HOME` {
			t.Errorf("%s has the arguments %q and the files %q", peer, seen.Args, seen.Files)
		}
	}
	run.Process.Kill()

	// A run in progress tolerates a host that does not answer, but a stop must say that the host may still train.
	down := filepath.Join(w.bin, "homes", "a; 'b' $(c).down")
	w.write(down, "")
	again := w.train("--hostfile hosts --env HOLD", args...).await(`^a-b-c +unreachable: .*No route to host`)
	w.start("stop").finish(exitFailed, `a-b-c: it does not answer`, `repeat .* run stop`)
	again.finish(exitFailed, `the run was stopped`)
	os.Remove(down)
	w.start("stop").finish(0)
	w.checkEnded("oProxyCommand-x", "a-b-c")
	if _, err := os.Stat(canary); err == nil {
		t.Error("a shell has run a name as a command")
	}
}

func TestRunOnAnotherSystem(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	testkit.WriteProgram(t, filepath.Join(w.bin, "uname"), "#!/bin/sh\necho Linux riscv64\n")
	old := filepath.Join(w.bin, "homes/far/old env/bin/starling")
	w.write(old, "")
	os.Remove(old)
	testkit.WriteProgram(t, old, "#!/bin/sh\necho starling 0.0.1\n")
	w.start("--hosts=far", "--venv=~/old env", "--", w.python, "train.py").finish(exitUsage,
		`far: its system is "linux/riscv64".*its own old env/bin/starling is "starling 0.0.1": install starling-mesh`)
	w.train("--hosts far").finish(0, `^model +model.safetensors`) // with the starling on the host's PATH
	if agents, _ := filepath.Glob(filepath.Join(w.bin, "homes/far", ".starling/agents/*")); len(agents) > 0 {
		t.Errorf("the host has received %s", agents)
	}
}

func TestRunEndsIfItsFolderMoves(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.write(w.hold(), "")
	first := w.train("--peers 1").await(`\| held`)
	first.Process.Signal(syscall.SIGHUP)
	first.finish(exitInterrupted)
	records, _ := fs.Glob(os.DirFS(w.root), ".starling/peers/localhost/*/keeper.json")
	opened, err := os.Open(filepath.Join(w.root, records[0])) // as by a status request that has yet to read it
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	if err := os.Rename(w.root, w.root+"2"); err != nil {
		t.Fatal(err)
	}
	w.root += "2"
	w.start("attach", "--http=").finish(exitWorker, `localhost: its folder was moved while it trained`)
	w.checkEnded("localhost")
	if text, _ := io.ReadAll(opened); !strings.Contains(string(text), `"phase":"running"`) {
		t.Errorf("the keeper has overwritten its record in place, with %s", text)
	}
}

func TestRunPassesOverAScriptThatEndsEarly(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.write(w.hold(), "")
	run := w.train("--peers 2 --env LEAVE_ON=peer-1 --set worker.speakers=[]").await(`^peer-1 +\| slowed`)
	testkit.Eventually(t, "peer-1 has ended", func() bool {
		return strings.Contains(w.read(".starling/logs/peer-1.log"), "\ndone ")
	})
	os.Remove(w.hold())
	run.finish(0, `^model +model.safetensors .*, from peer-2$`, `^finished +peer-2$`,
		`^warning +peer-1 has ended with \d+ of the run's steps left`)
	w.start("fetch", "peer-1").finish(0, `^model +model-peer-1.safetensors`, `with \d+ of the run's steps left`)
}

func TestRunResumesAnUnattendedRunWithAnotherCommand(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.train("--peers 1 --detach").finish(0)
	w.start("logs", "--follow").finish(0, `^done `)
	w.train("--peers 1 --resume", "--more").finish(0, `^resumed `)
	if got := w.seen("localhost").Args; len(got) != 1 {
		t.Errorf("the script has last run with the arguments %q", got)
	}

	// After a start that fails, the earlier model must not pass for a new result.
	configs, _ := filepath.Glob(filepath.Join(filepath.Dir(w.root), "*/.starling/peers/*/*/agent.yaml"))
	os.Remove(configs[0])
	w.write(configs[0]+"/obstacle", "")
	w.train("--peers 1 --resume", "--more").finish(exitUsage, `no peer was started`)
	os.RemoveAll(configs[0])
	w.train("--peers 1", "--more").finish(0, `^resumed `)
}

func TestRunComparesOnePeerWithAll(t *testing.T) {
	testkit.Process(t)
	w := newWorkplace(t)
	w.train("--peers 1 --compare").finish(2, "needs at least two peers")
	w.train("--peers 2 --compare --detach").finish(2, "leave out --detach")
	w.train("--peers 2 --compare --set train.min_peers=2").finish(0,
		`^compared +peer-1 alone: \d.*\n +\| slowed: False\ncompared +2 peers: .* speed-up of .*\n +\| slowed: False$`)
	w.checkTrained("model.safetensors")
	w.checkTrained(".starling/compare/alone.safetensors")
	if plot := w.read(".starling/compare/plot.svg"); !strings.Contains(plot, "peer-1 alone") {
		t.Errorf("the plot is %q", plot)
	}
}
