package rundir_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/rundir"
)

// project has paths in the manifest itself, in a case and in a sweep, whose values an expectation names.
var project = fstest.MapFS{
	"nets/net.yaml": {Data: []byte(`version: 1
name: paths
peers: {count: 3}
train:
  task: {dataset: csv, path: ../data/a.csv, scale_by: ../data/range.csv, label: y}
  stop: {time: 1s}
cases: [{name: a}, {name: b, set: {train: {task: {path: b.csv}}}}]
sweep: {topology.file: [line.edges, ring.edges]}
expect: [{metric: accuracy, when: file = ring.edges, at_least: 0}]
`)},
	"nets/line.edges": {Data: []byte("0 1\n1 2\n")},
	"nets/ring.edges": {Data: []byte("0 1\n1 2\n2 0\n")},
	"nets/b.csv":      {},
	"data/a.csv":      {},
	"data/range.csv":  {},
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func loadFile(t *testing.T, path string) *manifest.Loaded {
	t.Helper()
	return must(manifest.Load(settings.Sources{Files: must(settings.Open(path))(t)}))(t)
}

// describeRuns returns the label and the input files of each run.
func describeRuns(t *testing.T, l *manifest.Loaded) (runs []string) {
	t.Helper()
	for _, p := range must(l.Plans())(t) {
		runs = append(runs, p.Label)
		for _, path := range []string{p.Task.Path, p.Task.ScaleBy} {
			runs = append(runs, must(filepath.EvalSymlinks(must(filepath.Abs(path))(t)))(t))
		}
	}
	return runs
}

func TestStoredManifestFindsItsFiles(t *testing.T) {
	for _, runs := range []string{"folder", "link"} {
		t.Run(runs, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.CopyFS(".", project); err != nil {
				t.Fatal(err)
			}
			if runs == "link" && os.Symlink(t.TempDir(), "runs") != nil {
				t.Skip("cannot create a symbolic link")
			}
			original := loadFile(t, "nets/net.yaml")
			want := describeRuns(t, original)
			folder := must(rundir.Create(original))(t).Path()
			if err := original.Resume(folder); err != nil {
				t.Error(err)
			}
			stored := loadFile(t, filepath.Join(folder, "config.yaml"))
			if got := describeRuns(t, stored); !slices.Equal(got, want) {
				t.Errorf("the copy runs %q, want %q", got, want)
			}
			second := must(rundir.Create(stored))(t).Path()
			t.Chdir(must(filepath.EvalSymlinks(second))(t))
			if got := describeRuns(t, loadFile(t, "config.yaml")); !slices.Equal(got, want) {
				t.Errorf("in its folder, a copy of the copy runs %q, want %q", got, want)
			}
		})
	}
}

func TestMovedProjectRunsAndResumes(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", project); err != nil {
		t.Fatal(err)
	}
	folder := must(rundir.Create(loadFile(t, "nets/net.yaml")))(t).Path()
	moved := t.TempDir()
	if err := os.CopyFS(moved, os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(moved)
	original, stored := loadFile(t, "nets/net.yaml"), loadFile(t, filepath.Join(folder, "config.yaml"))
	if got, want := describeRuns(t, stored), describeRuns(t, original); !slices.Equal(got, want) {
		t.Errorf("the copy runs %q, want %q", got, want)
	}
	if stored.Hash() != original.Hash() {
		t.Error("the copy has another hash")
	}
	for _, l := range []*manifest.Loaded{original, stored} {
		if err := l.Resume(folder); err != nil {
			t.Error(err)
		}
	}
}
