package compat

import (
	"encoding/csv"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// peers are the stored agents that trained a built-in model, with the score of the released version.
var peers = []struct {
	dir, name string
	steps     int
	metric    string
	score     float64
}{
	{"digits", "agent", 400, "accuracy", 0.9277777777777778},
	{"csv", "agent", 3000, "rmse", 2169.1502961025903},
	{"mesh-auto", "a", 272, "accuracy", 0.9166666666666666},
	{"mesh-choco", "a", 245, "accuracy", 0.9361111111111111},
	{"mesh-d2", "a", 269, "accuracy", 0.925},
	{"mesh-dybw", "a", 182, "accuracy", 0.8944444444444445},
	{"mesh-gt", "a", 268, "accuracy", 0.9166666666666666},
	{"mesh-pulse", "a", 246, "accuracy", 0.9416666666666667},
	{"mesh-sgp", "a", 245, "accuracy", 0.9194444444444444},
}

// stored copies a fixture to a temporary directory and makes its keys private, a mode that Git does not keep.
func stored(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "stored", name))))
	keys, err := filepath.Glob(filepath.Join(dir, "*.key"))
	check(t, err)
	for _, key := range keys {
		check(t, os.Chmod(key, 0o600))
	}
	return dir
}

func score(t *testing.T, dir, name, model, metric string) float64 {
	t.Helper()
	out := output(t, starling(t, dir, "model", "eval", model, "-f", name+".yaml", "--json"))
	value, ok := decode[map[string]any](t, out)[metric].(float64)
	if !ok {
		t.Fatalf("no %s in %s", metric, out)
	}
	return value
}

func TestModelsScoreAsRecorded(t *testing.T) {
	t.Parallel()
	for _, p := range peers {
		t.Run(p.dir, func(t *testing.T) {
			dir := stored(t, p.dir)
			run(t, starling(t, dir, "model", "export", p.name+".checkpoints", "model.safetensors"))
			for _, model := range []string{p.name + ".checkpoints", "model.safetensors"} {
				if got := score(t, dir, p.name, model, p.metric); math.Abs(got/p.score-1) > 1e-6 {
					t.Errorf("%s: %s is %v, want %v", model, p.metric, got, p.score)
				}
			}
		})
	}
}

// checkResumed checks that the agent that wrote resumed.jsonl had the identity of its checkpoint, started at that
// checkpoint's step and stopped five steps later.
func checkResumed(t *testing.T, dir, name string, steps int) {
	t.Helper()
	type position struct {
		Peer  string
		Steps int
	}
	want := decode[position](t, read(t, dir, name+".checkpoints", fmt.Sprintf("ckpt-%08d", steps), "manifest.json"))
	for _, kind := range []string{"run.start", "run.end"} {
		event := output(t, starling(t, dir, "events", "resumed.jsonl", "--kind", kind, "--json"))
		if got := decode[position](t, event); got != want {
			t.Errorf("%s at %+v, want %+v", kind, got, want)
		}
		want.Steps += 5
	}
}

func TestCheckpointsResume(t *testing.T) {
	t.Parallel()
	for _, p := range peers {
		t.Run(p.dir, func(t *testing.T) {
			t.Parallel()
			dir := stored(t, p.dir)
			_, log := run(t, agent(t, dir, "up", "-f", p.name+".yaml", "--set=observe.events.file=resumed.jsonl",
				fmt.Sprint("--set=train.stop.steps=", p.steps+5)))
			checkResumed(t, dir, p.name, p.steps)
			if got := score(t, dir, p.name, p.name+".checkpoints", p.metric); math.Abs(got/p.score-1) > 0.1 {
				t.Errorf("%s is %v five steps after %v", p.metric, got, p.score)
			}
			if p.dir == "digits" && !strings.Contains(log, "run key 4b71-9de6") {
				t.Errorf("the fingerprint of the run key is not 4b71-9de6:\n%s", log)
			}
		})
	}
}

func TestPyTorchCheckpointResumes(t *testing.T) {
	t.Parallel()
	dir := stored(t, "torch")
	here, err := os.Getwd()
	check(t, err)
	cmd := agent(t, dir, "exec", "--set=observe.events.file=resumed.jsonl", "--",
		python(t, "torch"), "-B", filepath.Join(here, "testdata", "resume.py"))
	cmd.Env = append(os.Environ(), "OMP_NUM_THREADS=1", "PYTHONPATH="+filepath.Join(here, root, "python"))
	type state struct {
		Mesh, Optimizer, Scheduler, Batches int
		Trained                             bool
	}
	if got, want := decode[state](t, output(t, cmd)), (state{200, 200, 200, 200, true}); got != want {
		t.Errorf("restored %+v, want %+v", got, want)
	}
	checkResumed(t, dir, "agent", 200)
}

func TestEventLogsReadWhole(t *testing.T) {
	t.Parallel()
	logs := 0
	check(t, filepath.WalkDir("testdata/stored", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Base(path) != "events.jsonl" {
			return err
		}
		logs++
		got, want := lines(output(t, starling(t, ".", "events", path, "--json"))), lines(read(t, path))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the %d events read differ from the %d stored", path, len(got), len(want))
		}
		return err
	}))
	if logs != 11 {
		t.Errorf("found %d logs, want 11", logs)
	}
}

// cells returns the values of a CSV file by row and column name, so that a new column changes no key.
func cells(t *testing.T, text string) map[string]string {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	check(t, err)
	values := map[string]string{}
	for i, row := range rows[1:] {
		for j, value := range row {
			values[fmt.Sprintf("%s of row %d", rows[0][j], i+1)] = value
		}
	}
	return values
}

func TestRunFolderReports(t *testing.T) {
	t.Parallel()
	dir := stored(t, "testnet")
	run(t, starling(t, dir, "report", "runs"))
	got := cells(t, read(t, dir, "runs", "report.csv"))
	for cell, want := range cells(t, read(t, "testdata", "report.csv")) {
		if value, ok := got[cell]; !ok || value != want {
			t.Errorf("%s is %q, want %q", cell, value, want)
		}
	}
	for _, plot := range []string{"accuracy", "loss", "staleness", "topology", "influence-auto", "waits-dpsgd"} {
		if !strings.Contains(read(t, dir, "runs", "plots", "01-released-net-"+plot+".svg"), "<svg") {
			t.Errorf("plot %s is not an SVG image", plot)
		}
	}
}

func TestManifestsRun(t *testing.T) {
	t.Parallel()
	type summary struct{ Runs []map[string]any }
	const folder = "runs/2026-12-24T18-28-26-released-net/"
	dir := stored(t, "testnet")
	want := decode[summary](t, read(t, dir, folder, "summary.json")).Runs
	for _, manifest := range []string{"net.yaml", folder + "config.yaml"} {
		got := decode[summary](t, output(t, starling(t, dir, "testnet", "run", manifest, "--json"))).Runs
		if len(got) != 2 {
			t.Fatalf("%s: %d runs, want 2", manifest, len(got))
		}
		for i, result := range got {
			for field := range want[i] {
				if _, ok := result[field]; !ok {
					t.Errorf("%s: the result has no field %s", manifest, field)
				}
			}
			if accuracy, _ := result["accuracy"].(float64); result["recipe"] != want[i]["recipe"] || accuracy < 0.83 {
				t.Errorf("%s: result %v, want about %v", manifest, result, want[i])
			}
		}
	}
}
