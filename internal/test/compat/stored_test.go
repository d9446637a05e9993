package compat

import (
	"encoding/csv"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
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
	{third, "mesh-auto", "a", 300, "accuracy", 0.9583333333333334},
	{third, "mesh-coded", "a", 250, "accuracy", 0.9444444444444444},
	{third, "mesh-trickle", "a", 329, "accuracy", 0.9611111111111111},
	{third, "sites", "a", 1976, "accuracy", 0.95},
	{third, "sites", "b", 1968, "accuracy", 0.9666666666666667},
	{fourth, "mesh-auto", "a", 256, "accuracy", 0.95},
	{fourth, "mesh-trickle", "a", 272, "accuracy", 0.9361111111111111},
	{fourth, "sites", "a", 2000, "accuracy", 0.95},
	{fourth, "sites", "b", 2000, "accuracy", 0.9666666666666667},
	{fifth, "mesh-summed", "a", 300, "accuracy", 0.9361111111111111},
}

// progress is the part of a checkpoint's machine.json that the third release added.
type progress struct {
	Job     struct{ Position float64 } // of the run's clock; 0 in a run without one
	Lineage struct{ ID string }
}

// progressOf returns the progress in the newest checkpoint of a folder.
func progressOf(t *testing.T, checkpoints ...string) progress {
	t.Helper()
	return decode[progress](t, read(t, newest(t, checkpoints...), "machine.json"))
}

func newest(t *testing.T, checkpoints ...string) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(append(checkpoints, "ckpt-*")...))
	if len(all) == 0 {
		t.Fatalf("%s has no checkpoint (%v)", filepath.Join(checkpoints...), err)
	}
	return all[len(all)-1]
}

// checkLineage checks that an agent has kept the lineage of the checkpoint that it resumed.
func checkLineage(t *testing.T, before, after progress) {
	t.Helper()
	if before.Lineage.ID == "" || after.Lineage != before.Lineage {
		t.Errorf("the lineage is %q, and was %q", after.Lineage.ID, before.Lineage.ID)
	}
}

// noAddressBook keeps an agent from dialling the stored ports, on which another program may listen.
const noAddressBook = "--set=network.address_book=none.peers"

// stored copies a fixture to a temporary directory and makes its keys private, a mode that Git does not keep.
func stored(t *testing.T, release, name string) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", release, "stored", name))))
	check(t, filepath.WalkDir(dir, func(file string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(file) != ".key" {
			return err
		}
		return os.Chmod(file, 0o600)
	}))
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
		t.Run(path.Join(p.release, p.dir, p.name), func(t *testing.T) {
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

// The stored schema of a table turns new rows, with empty cells and unknown categories, into the same predictions.
func TestTablesPredictAsRecorded(t *testing.T) {
	t.Parallel()
	for _, release := range []string{third, fourth} {
		dir := stored(t, release, "sites")
		for _, checkpoints := range []string{"a.checkpoints", "b.checkpoints"} {
			got := output(t, starling(t, dir, "model", "predict", checkpoints, "new.csv"))
			if want := read(t, dir, "new.expected"); got != want {
				t.Errorf("%s: %s predicts\n%swant\n%s", release, checkpoints, got, want)
			}
		}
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
		events := matches(`(?m)^(.*"ev":"`+kind+`".*)`, read(t, dir, "resumed.jsonl"))
		if len(events) != 1 {
			t.Fatalf("the log has %d events %s, want 1", len(events), kind)
		}
		if got := decode[position](t, events[0]); got != want {
			t.Errorf("%s at %+v, want %+v", kind, got, want)
		}
		want.Steps += 5
	}
}

func TestCheckpointsResume(t *testing.T) {
	t.Parallel()
	for _, p := range peers {
		t.Run(path.Join(p.release, p.dir, p.name), func(t *testing.T) {
			t.Parallel()
			dir := stored(t, p.release, p.dir)
			before := progressOf(t, dir, p.name+".checkpoints")
			limit := max(p.steps, int(before.Job.Position)) + 5 // a run with a clock counts its position
			_, log := run(t, agent(t, dir, "up", "-f", p.name+".yaml", "--set=observe.events.file=resumed.jsonl",
				noAddressBook, fmt.Sprint("--set=train.stop.steps=", limit)))
			checkResumed(t, dir, p.name, p.steps)
			after := progressOf(t, dir, p.name+".checkpoints")
			if p.release != first && p.release != second {
				checkLineage(t, before, after)
			}
			if hasClock := before.Job.Position > 0; hasClock && after.Job.Position != float64(limit) {
				t.Errorf("the clock is at %v, want %d", after.Job.Position, limit)
			}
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
	run(t, agent(t, dir, "up", "-f", "a.yaml", noAddressBook, "--set=train.stop.steps=1600", "--set=checkpoint.keep=2"))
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

func TestInvitationsOpen(t *testing.T) {
	t.Parallel()
	for release, wants := range map[string][]string{
		second: {"released-mesh-auto", "abb7-7793", "/ip4/127.0.0.1/tcp/43669/p2p/12D3KooWFW2vL88"},
		third: {
			"released-mesh-auto", "7a0b-5a95", "/ip4/127.0.0.1/tcp/24101/p2p/12D3KooWG9oTR2S",
			`goal: "sooner"`, "compress: true", `balance: "samples"`,
		},
		fourth: {"released-mesh-auto", "5bd5-dade", "/ip4/127.0.0.1/tcp/36353/p2p/12D3KooWBgzWZug", `batches: "auto"`},
		fifth: {
			"project-f2d7vk", "5145-12ed", "/ip4/127.0.0.1/tcp/14647/p2p/12D3KooWMC4ZkSU", `graph: "full"`,
			`hash_seed: "2808300395"`, `speakers: ["peer-1", "peer-2"]`,
		},
	} {
		dir := t.TempDir()
		out, log := run(t, starling(t, dir, "join", "--no-start", lines(read(t, "testdata", release, "invitation.txt"))[0]))
		got := out + log + read(t, dir, "agent.yaml")
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing from\n%s", release, want, got)
			}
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
	check(t, filepath.WalkDir("testdata", func(file string, _ fs.DirEntry, err error) error {
		if filepath.Base(file) != "events.jsonl" {
			return err
		}
		logs++
		got, want := lines(output(t, starling(t, ".", "events", file, "--json"))), lines(read(t, file))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the %d events read differ from the %d stored", file, len(got), len(want))
		}
		return err
	}))
	if logs != 67 {
		t.Errorf("found %d logs, want 67", logs)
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
	for release, plots := range map[string]struct{ prefix, last string }{
		first:  {"01-released-net-", "waits-dpsgd"},
		second: {"01-released-net-", "influence-trickle"},
		third:  {"01-released-net-", "waits-coded"},
		fourth: {"01-released-net-", "waits-coded"},
		fifth:  {"02-released-net-batches-shared-", "waits-auto"},
	} {
		dir := stored(t, release, "testnet")
		run(t, starling(t, dir, "report", "runs"))
		got := cells(t, read(t, dir, "runs", "report.csv"))
		for cell, want := range cells(t, read(t, "testdata", release, "report.csv")) {
			if value, ok := got[cell]; !ok || value != want {
				t.Errorf("%s: %s is %q, want %q", release, cell, value, want)
			}
		}
		for _, plot := range []string{"accuracy", "loss", "staleness", "topology", "influence-auto", plots.last} {
			if !strings.Contains(read(t, dir, "runs", "plots", plots.prefix+plot+".svg"), "<svg") {
				t.Errorf("%s: plot %s is not an SVG image", release, plot)
			}
		}
	}
}

func TestManifestsRun(t *testing.T) {
	t.Parallel()
	checkManifestsRun(t, first, "runs/2026-12-24T18-28-26-released-net/", 0.83)
	checkManifestsRun(t, second, "runs/2026-12-26T19-01-25-released-net/", 0.81)
	checkManifestsRun(t, third, "runs/2026-12-30T14-15-28-released-net/", 0.70)
	checkManifestsRun(t, fourth, "runs/2027-01-02T07-11-02-released-net/", 0.35)
	checkManifestsRun(t, fifth, "runs/2027-01-04T13-02-13-released-net/", 0.55)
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
		if len(got) != len(want) || len(got) == 0 {
			t.Fatalf("%s: %d runs, want %d", manifest, len(got), len(want))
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
