package compat

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestPyTorchCheckpointResumes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	dir := stored(t, first, "torch")
	here, err := os.Getwd()
	check(t, err)
	cmd := agent(t, dir, "exec", "--set=observe.events.file=resumed.jsonl", "--",
		testkit.Python(t, "torch"), "-B", filepath.Join(here, "testdata", "resume.py"))
	cmd.Env = pythonEnv(t)
	type state struct {
		Mesh, Optimizer, Scheduler, Batches int
		Trained                             bool
	}
	if got, want := decode[state](t, output(t, cmd)), (state{200, 200, 200, 200, true}); got != want {
		t.Errorf("restored %+v, want %+v", got, want)
	}
	checkResumed(t, dir, "agent", 200)
}

// checkScriptResumes runs a stored training script, which prints its optimizer's step and its loss before it trains.
func checkScriptResumes(t *testing.T, interpreter, dir, want string) {
	t.Helper()
	cmd := agent(t, dir, "exec", noAddressBook, "--", interpreter, "-B", "train.py")
	cmd.Env = pythonEnv(t)
	if out := output(t, cmd); !slices.Contains(lines(out), want) {
		t.Errorf("the script printed\n%swant the line %q", out, want)
	}
}

func TestInPlaceCheckpointResumes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	checkScriptResumes(t, testkit.Python(t, "torch"), stored(t, second, "torch-in-place"), "BEGINS 100 0.00323")
}

func TestAdapterCheckpointResumes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	checkScriptResumes(t, testkit.CurrentPython(t, root), stored(t, second, "lora"), "BEGINS - 3.37661")
}

// One of two peers was stopped half-way. Its script prints the run's position, its optimizer's step, its learning rate
// and its loss, and then finishes the run alone.
func TestHalfWayRunResumes(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	dir := stored(t, third, "torch-half-way")
	before := progressOf(t, dir, "agent.checkpoints")
	checkScriptResumes(t, testkit.Python(t, "torch"), dir, "BEGINS 149/110/0.00139 0.18985")
	after := progressOf(t, dir, "agent.checkpoints")
	checkLineage(t, before, after)
	if after.Job.Position < 400 {
		t.Errorf("the run has ended at position %v of 400", after.Job.Position)
	}
}
