//go:build linux || darwin

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// project copies the stored folder of a starling run, so that it has moved since.
func project(t *testing.T, release, name string) string {
	t.Helper()
	dir := stored(t, release, name)
	check(t, os.Rename(filepath.Join(dir, "dot-starling"), filepath.Join(dir, ".starling")))
	return dir
}

// relaunch repeats the command of a project, with the given interpreter as python3, and returns all its output.
func relaunch(t *testing.T, dir, python string, flags ...string) string {
	t.Helper()
	bin := t.TempDir()
	testkit.WriteProgram(t, filepath.Join(bin, "python3"), "#!/bin/sh\nexec '"+python+`' "$@"`+"\n")
	cmd := starling(t, dir, "run", "--no-boot", "--http=", "--peers=2")
	cmd.Args = slices.Concat(cmd.Args, flags, []string{"--", "python3", "train.py"})
	cmd.Env = append(os.Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Cleanup(func() { // the peers outlast a launcher that is killed
		stop := exec.Command(cmd.Path, "run", "stop")
		stop.Dir = dir
		_ = stop.Run() // the run is over unless the test has failed
	})
	out, log := run(t, cmd)
	return out + log
}

// stoppedRun describes a project whose two peers were stopped half-way.
type stoppedRun struct {
	release, name   string
	library         string // that its script imports
	position, total int
	resumed, final  float64 // bounds on the error of its model, which is 0.5 before training; 0: none
}

// The same command continues a run with the stored peers and weights, and finishes it.
func TestLaunchedRunResumes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, r := range []stoppedRun{
		{release: third, name: "project-ahtcg4", library: "numpy", position: 185, total: 400, resumed: 0.05},
		// These scripts print a final error only if AdamW has kept its state, and the peers have shared a batch again.
		{release: fourth, name: "project-wbjrco", library: "torch", position: 29, total: 60, resumed: 0.03, final: 0.01},
		{release: fifth, name: "project-f2d7vk", library: "torch", position: 29, total: 60, resumed: 0.03, final: 0.01},
	} {
		t.Run(r.release, r.resume)
	}
}

func (r stoppedRun) resume(t *testing.T) {
	python := testkit.Python(t, r.library)
	dir := project(t, r.release, "project")
	checkpoints := func(peer string) string {
		return filepath.Join(dir, ".starling", "peers", peer, r.name, "checkpoints")
	}
	type manifest struct{ Run, Peer string }
	identity := func(peer string) manifest {
		return decode[manifest](t, read(t, newest(t, checkpoints(peer)), "manifest.json"))
	}
	before, identities := map[string]progress{}, map[string]manifest{}
	for _, peer := range []string{"peer-1", "peer-2"} {
		before[peer] = progressOf(t, checkpoints(peer))
		identities[peer] = identity(peer)
	}

	if out := relaunch(t, dir, python); !strings.Contains(out, fmt.Sprintf("step %d of %[1]d", r.total)) {
		t.Errorf("the run has not finished:\n%s", out)
	}

	models := map[string]bool{}
	for peer := range before {
		r.checkOutput(t, output(t, starling(t, dir, "run", "logs", peer)))
		after := progressOf(t, checkpoints(peer))
		checkLineage(t, before[peer], after)
		if after.Job.Position < float64(r.total) {
			t.Errorf("%s has saved position %v of %d", peer, after.Job.Position, r.total)
		}
		if got := identity(peer); got != identities[peer] {
			t.Errorf("%s is %+v, and was %+v", peer, got, identities[peer])
		}
		models[read(t, newest(t, checkpoints(peer)), "model.safetensors")] = true
	}
	if len(models) != 1 {
		t.Error("the peers have ended with different models")
	}
	if read(t, dir, "model.safetensors") == "" {
		t.Error("the exported model is empty")
	}
}

// checkOutput checks the second start in a peer's output. The script prints the position and the error of its model.
func (r stoppedRun) checkOutput(t *testing.T, output string) {
	t.Helper()
	starts := matches(`(?m)^BEGINS (.*)`, output)
	if len(starts) != 2 {
		t.Fatalf("the script has started %d times, want 2:\n%s", len(starts), output)
	}
	var position int
	var distance float64
	_, err := fmt.Sscan(starts[1], &position, &distance)
	check(t, err)
	if position < r.position || distance > r.resumed {
		t.Errorf("the script begins at %d with error %v, want %d and at most %v", position, distance, r.position, r.resumed)
	}
	if r.final == 0 {
		return
	}
	ends := matches(`(?s).*BEGINS .*\nENDS (\S+)`, output)
	if distance, err := strconv.ParseFloat(strings.Join(ends, ""), 64); err != nil || distance > r.final {
		t.Errorf("the script should end with an error of at most %v:\n%s", r.final, output)
	}
}

// Fetching a finished run, or repeating its command, gives its final model again and keeps the script's files.
func TestFinishedRunKeepsItsResults(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	t.Run(fourth, func(t *testing.T) { checkFinished(t, fourth, testkit.Python(t, "numpy"), "losses.json") })
	t.Run(fifth, func(t *testing.T) { checkFinished(t, fifth, testkit.Python(t, "torch"), "steps.json") })
}

// checkFinished checks a project whose script has written a file to the folder out.
func checkFinished(t *testing.T, release, python, file string) {
	t.Helper()
	dir := project(t, release, "finished")
	const printModel = `import numpy; print({name: w.tolist() for name, w in sorted(numpy.load("model.npz").items())})`
	results := func() string {
		return output(t, command(t, dir, python, "-c", printModel)) + read(t, dir, "out", file)
	}
	want := results()
	for _, repeat := range []func() string{
		func() string { return output(t, starling(t, dir, "run", "fetch")) },
		func() string { return relaunch(t, dir, python, "-o", "model.npz") },
	} {
		check(t, os.Remove(filepath.Join(dir, "model.npz")))
		out := repeat()
		if got := results(); got != want {
			t.Errorf("the results are\n%s\nwant\n%s\nafter\n%s", got, want, out)
		}
	}
}
