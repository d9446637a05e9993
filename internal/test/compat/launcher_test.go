//go:build linux || darwin

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// Two peers of starling run were stopped at position 185 of 400, in a project that has since moved. The same command
// continues that run with the stored peers and weights, and finishes it.
func TestLaunchedRunResumes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	python := testkit.Python(t, "numpy")
	dir := stored(t, third, "project")
	check(t, os.Rename(filepath.Join(dir, "dot-starling"), filepath.Join(dir, ".starling")))
	checkpoints := func(peer string) string {
		return filepath.Join(dir, ".starling", "peers", peer, "project-ahtcg4", "checkpoints")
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

	// The stored command names python3.
	bin := t.TempDir()
	testkit.WriteProgram(t, filepath.Join(bin, "python3"), "#!/bin/sh\nexec '"+python+`' "$@"`+"\n")
	cmd := starling(t, dir, "run", "--no-boot", "--http=", "--peers=2", "--", "python3", "train.py")
	cmd.Env = append(os.Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	t.Cleanup(func() { // the peers outlast a launcher that is killed
		stop := exec.Command(cmd.Path, "run", "stop")
		stop.Dir = dir
		_ = stop.Run() // the run is over unless the test has failed
	})
	if out, log := run(t, cmd); !strings.Contains(out+log, "step 400 of 400") {
		t.Errorf("the run has not finished:\n%s%s", out, log)
	}

	models := map[string]bool{}
	for peer := range before {
		checkBegins(t, output(t, starling(t, dir, "run", "logs", peer)))
		after := progressOf(t, checkpoints(peer))
		checkLineage(t, before[peer], after)
		if after.Job.Position < 400 {
			t.Errorf("%s has saved position %v of 400", peer, after.Job.Position)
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

// checkBegins checks the second start in a peer's output. The script prints the position and the error of its model,
// which is 0.5 before training.
func checkBegins(t *testing.T, output string) {
	t.Helper()
	starts := matches(`(?m)^BEGINS (.*)`, output)
	if len(starts) != 2 {
		t.Fatalf("the script has started %d times, want 2:\n%s", len(starts), output)
	}
	var position int
	var distance float64
	_, err := fmt.Sscan(starts[1], &position, &distance)
	check(t, err)
	if position < 185 || distance > 0.05 {
		t.Errorf("the script begins at position %d with error %v, want 185 and at most 0.05", position, distance)
	}
}
