package compat

import (
	"encoding/csv"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// peers are the stored agents that trained a built-in model, with the score of the released version.
var peers = []struct {
	release, dir, name string
	steps              int
	metric             string
	score              float64
}{
	{first, "digits", "agent", 400, "accuracy", 0.9277777777777778},
	{first, "csv", "agent", 3000, "rmse", 2169.1502961025903},
	{first, "mesh-auto", "a", 272, "accuracy", 0.9166666666666666},
	{first, "mesh-choco", "a", 245, "accuracy", 0.9361111111111111},
	{first, "mesh-d2", "a", 269, "accuracy", 0.925},
	{first, "mesh-dybw", "a", 182, "accuracy", 0.8944444444444445},
	{first, "mesh-gt", "a", 268, "accuracy", 0.9166666666666666},
	{first, "mesh-pulse", "a", 246, "accuracy", 0.9416666666666667},
	{first, "mesh-sgp", "a", 245, "accuracy", 0.9194444444444444},
	{second, "csv", "agent", 2000, "accuracy", 0.9666666666666667},
	{second, "mesh-anchored", "a", 1300, "accuracy", 0.9388888888888889},
	{second, "mesh-auto", "a", 300, "accuracy", 0.9361111111111111},
	{second, "mesh-outlasted", "a", 300, "accuracy", 0.95},
	{second, "mesh-trickle", "a", 300, "accuracy", 0.9472222222222222},
}

// stored copies a fixture to a temporary directory and makes its keys private, a mode that Git does not keep.
func stored(t *testing.T, release, name string) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", release, "stored", name))))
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
		t.Run(p.release+"/"+p.dir, func(t *testing.T) {
			dir := stored(t, p.release, p.dir)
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
		t.Run(p.release+"/"+p.dir, func(t *testing.T) {
			t.Parallel()
			dir := stored(t, p.release, p.dir)
			_, log := run(t, agent(t, dir, "up", "-f", p.name+".yaml", "--set=observe.events.file=resumed.jsonl",
				"--set=network.address_book=none.peers", fmt.Sprint("--set=train.stop.steps=", p.steps+5)))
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

// The stored peer has only half of the classes, and has outlasted the neighbour with the others.
func TestAnchorResumes(t *testing.T) {
	t.Parallel()
	dir := stored(t, second, "mesh-anchored")
	run(t, agent(t, dir, "up", "-f", "a.yaml", "--set=train.stop.steps=1600", "--set=checkpoint.keep=2"))
	type retention struct {
		Together, Anchored int
		Survival           float64
	}
	want := decode[retention](t, read(t, dir, "a.checkpoints", "ckpt-00001300", "retention.json"))
	want.Anchored += 300
	if got := decode[retention](t, read(t, dir, "a.checkpoints", "ckpt-00001600", "retention.json")); got != want {
		t.Errorf("retention.json has %+v, want %+v", got, want)
	}
	if got := score(t, dir, "a", "a.checkpoints/ckpt-00001600", "accuracy"); got < 0.9 {
		t.Errorf("the accuracy fell to %v", got)
	}
}

func TestPyTorchCheckpointResumes(t *testing.T) {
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
func checkScriptResumes(t *testing.T, interpreter, name, want string) {
	t.Helper()
	cmd := agent(t, stored(t, second, name), "exec", "--", interpreter, "-B", "train.py")
	cmd.Env = pythonEnv(t)
	if out := output(t, cmd); !slices.Contains(lines(out), want) {
		t.Errorf("the script printed\n%swant the line %q", out, want)
	}
}

func TestInPlaceCheckpointResumes(t *testing.T) {
	t.Parallel()
	checkScriptResumes(t, testkit.Python(t, "torch"), "torch-in-place", "BEGINS 100 0.00323")
}

func TestAdapterCheckpointResumes(t *testing.T) {
	t.Parallel()
	interpreter, err := filepath.Abs(root + "/bin/current/bin/python")
	check(t, err)
	if _, err := os.Stat(interpreter); err != nil && os.Getenv("REQUIRE_TOOLS") == "" {
		t.Skip("needs peft: .ci/run current installs it")
	}
	checkScriptResumes(t, interpreter, "lora", "BEGINS - 3.37661")
}

func TestInvitationOpens(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	out, log := run(t, starling(t, dir, "join", "--no-start", lines(read(t, "testdata", second, "invitation.txt"))[0]))
	got := out + log + read(t, dir, "agent.yaml")
	for _, want := range []string{"released-mesh-auto", "abb7-7793", "/ip4/127.0.0.1/tcp/43669/p2p/12D3KooWFW2vL88"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s", want, got)
		}
	}
}

// TestAddressBookIsDialled changes only the port in the stored book, to one on which the test listens.
func TestAddressBookIsDialled(t *testing.T) {
	t.Parallel()
	dir := stored(t, second, "mesh-trickle")
	cmd := agent(t, dir, "up", "-f", "a.yaml", "--set=worker.compute.step=20ms")
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	defer listener.Close()
	book := strings.Replace(read(t, dir, "a.peers"), "37275", fmt.Sprint(listener.Addr().(*net.TCPAddr).Port), 1)
	check(t, os.WriteFile(filepath.Join(dir, "a.peers"), []byte(book), 0o600))
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills the agent
	check(t, listener.SetDeadline(time.Now().Add(time.Minute)))
	conn, err := listener.Accept()
	check(t, err)
	check(t, conn.Close())
}

func TestEventLogsReadWhole(t *testing.T) {
	t.Parallel()
	logs := 0
	check(t, filepath.WalkDir("testdata", func(path string, _ fs.DirEntry, err error) error {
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
	if logs != 24 {
		t.Errorf("found %d logs, want 24", logs)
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
	for release, last := range map[string]string{first: "waits-dpsgd", second: "influence-trickle"} {
		dir := stored(t, release, "testnet")
		run(t, starling(t, dir, "report", "runs"))
		got := cells(t, read(t, dir, "runs", "report.csv"))
		for cell, want := range cells(t, read(t, "testdata", release, "report.csv")) {
			if value, ok := got[cell]; !ok || value != want {
				t.Errorf("%s: %s is %q, want %q", release, cell, value, want)
			}
		}
		for _, plot := range []string{"accuracy", "loss", "staleness", "topology", "influence-auto", last} {
			if !strings.Contains(read(t, dir, "runs", "plots", "01-released-net-"+plot+".svg"), "<svg") {
				t.Errorf("%s: plot %s is not an SVG image", release, plot)
			}
		}
	}
}

func TestManifestsRun(t *testing.T) {
	t.Parallel()
	checkManifestsRun(t, first, "runs/2026-12-24T18-28-26-released-net/", 0.83)
	checkManifestsRun(t, second, "runs/2026-12-26T19-01-25-released-net/", 0.81)
}

// checkManifestsRun runs a stored manifest and its copy in a run folder. Every run must reach the given accuracy.
func checkManifestsRun(t *testing.T, release, folder string, least float64) {
	t.Helper()
	type summary struct{ Runs []map[string]any }
	dir := stored(t, release, "testnet")
	if release == second { // the stored copy names the graph file by its path relative to the original
		check(t, os.Link(filepath.Join(dir, "sites.gv"), filepath.Join(dir, folder, "sites.gv")))
	}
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
			if accuracy, _ := result["accuracy"].(float64); result["recipe"] != want[i]["recipe"] || accuracy < least {
				t.Errorf("%s: result %v, want about %v", manifest, result, want[i])
			}
		}
	}
}
