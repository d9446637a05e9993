//go:build linux || darwin

package delivery

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
	"github.com/starling-ml/starling/internal/disk"
)

// A scene is a project, and a real host with a copy of it.
type scene struct {
	*testing.T
	folder Folder
	rules  Rules
	place  host.Place
	copy   string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, root string, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		name := filepath.Join(root, pair[0])
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, []byte(pair[1]), 0o600))
	}
}

// contents returns the text of each regular file below root.
func contents(t *testing.T, root string) map[string]string {
	t.Helper()
	all := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		all[name] = string(text)
		return err
	}))
	return all
}

// newScene creates a project whose files are older than the run, and copies it.
func newScene(t *testing.T, pairs ...string) *scene {
	t.Helper()
	s := &scene{T: t, folder: Folder{Root: t.TempDir(), Run: "run"}, place: host.Place{Dir: t.TempDir(), Run: "run"}}
	s.rules = Rules{Began: time.Unix(2000, 0), MaxFile: 100}
	s.copy = filepath.Join(s.place.Dir, "project")
	write(t, s.folder.Root, pairs...)
	for name := range contents(t, s.folder.Root) {
		must(t, os.Chtimes(s.folder.path(name), time.Time{}, time.Unix(1000, 0)))
	}
	list, err := project.Select(t.Context(), s.folder.Root, 1e6, nil)
	must(t, err)
	for _, g := range list.Ignored {
		s.rules.Unseen = append(s.rules.Unseen, g.Path)
	}
	_, err = s.connect().Copy(s.folder.Root, list.Files)
	must(t, err)
	return s
}

func (s *scene) connect() *host.Client {
	near, far := net.Pipe()
	go host.Serve(s.Context(), far, far)
	s.Cleanup(func() { near.Close() })
	c, err := host.NewClient(near, near)
	must(s.T, err)
	_, err = c.Open(s.place)
	must(s.T, err)
	return c
}

// commit adds some results to the true ones.
func (s *scene) commit(forged []host.Result) error {
	c := s.connect()
	results, err := c.Results()
	must(s.T, err)
	var items []Item
	for _, r := range append(results, forged...) {
		items = append(items, Item{Result: r, Peer: "a"})
	}
	t, err := Begin(s.folder, s.rules, items)
	must(s.T, err)
	if err := t.Download("a", c); err != nil {
		return err
	}
	return t.Commit(nil)
}

// deliver does what the launcher does each time that the command is repeated.
func (s *scene) deliver(forged ...host.Result) (Report, error) {
	if j, _ := Pending(s.folder.Root); j == nil {
		if err := s.commit(forged); err != nil {
			return Report{}, err
		}
	}
	j, err := Pending(s.folder.Root)
	must(s.T, err)
	j.fault = s.folder.fault
	if err := j.Apply(); err != nil {
		return Report{}, err
	}
	return j.Report, j.Close()
}

// expect delivers, and checks the texts of some files. An empty one stands for no file.
func (s *scene) expect(want map[string]string) Report {
	s.Helper()
	report, err := s.deliver()
	must(s.T, err)
	for name, text := range want {
		if got, _ := os.ReadFile(s.folder.path(name)); string(got) != text {
			s.Errorf("%s holds %q, want %q", name, got, text)
		}
	}
	return report
}

func TestTheUsersChangesStay(t *testing.T) {
	t.Parallel()
	s := newScene(t, "copied", "old", "edited", "old", "deleted", "old", "large", "old")
	write(t, s.folder.Root, "edited", "user", "created", "user", "deleted", "user")
	write(t, s.copy, "copied", "script", "edited", "script", "created", "script", "large", strings.Repeat("x", 101))
	must(t, os.Remove(s.copy+"/deleted"))
	report := s.expect(map[string]string{
		"copied": "script", ".starling/replaced/run/copied": "old",
		"edited": "user", ".starling/files/a/edited": "script",
		"created": "user", ".starling/files/a/created": "script",
		"large": "", ".starling/replaced/run/large": "old",
		"deleted": "user",
	})
	if len(report.Left) != 1 || report.Left[0].Path != "large" {
		t.Errorf("left on the host: %+v", report.Left)
	}
}

func TestFilesThatTheScriptHasNotSeen(t *testing.T) {
	t.Parallel()
	s := newScene(t, ".gitignore", "*.csv\ndata/\nout/\nruns/\n", "results.csv", "old", "data/rows", "old",
		"out/checkpoint-40/state", "old", "runs/1/model", "old", "runs/best", "old", "runs/log", "old")
	write(t, s.copy, "results.csv", "new", "data/rows", "new", "out/checkpoint-20/state", "new", "runs/best", "new",
		"runs/log", "new")
	must(t, os.Chtimes(s.copy+"/data/rows", time.Time{}, time.Unix(3000, 0)))
	write(t, s.place.Dir, "run/writes", "clear out\x00append runs/log\x00",
		"run/attendance.json", `{"began": "2000-01-01T00:00:00Z"}`)
	report := s.expect(map[string]string{
		"results.csv": "old", "data/rows": "old", "runs/log": "old", ".starling/files/a/runs/log": "new",
		"runs/best": "new", ".starling/replaced/run/runs/best": "old", "runs/1/model": "old",
		"out/checkpoint-20/state": "new", ".starling/replaced/run/out/checkpoint-40/state": "old",
	})
	if disk.Exists(s.folder.path("out/checkpoint-40")) || !slices.Equal(report.Paths[Stale], []string{"runs/1"}) {
		t.Errorf("out/checkpoint-40 should be gone, and runs/1 named: %v", report.Paths)
	}
}

func TestAStartThatTrainsNothingReplacesNoResult(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	write(t, s.place.Dir, "run/checkpoints/ckpt-9/manifest.json", `{"steps": 9}`, "project/history", "[1, 2]")
	must(t, host.Preserve(s.place.Dir+"/run"))
	write(t, s.copy, "history", "[]")
	s.expect(map[string]string{"history": "[1, 2]", ".starling/files/a/history": "[]"})

	s = newScene(t, "history", "[1, 2]", "best", "old")
	s.rules.AddsOnly = true
	write(t, s.copy, "history", "[]", "scores", "new")
	must(t, os.Remove(s.copy+"/best"))
	s.expect(map[string]string{"history": "[1, 2]", "best": "old", "scores": "new"})
}

func TestOnlyTheUsersLinksAreFollowed(t *testing.T) {
	t.Parallel()
	s, given, other := newScene(t), t.TempDir(), t.TempDir()
	write(t, given, "result", "old")
	must(t, os.Chtimes(given+"/result", time.Time{}, time.Unix(1000, 0)))
	must(t, errors.Join(os.Symlink(given, s.folder.path("out")), os.Symlink(other, s.folder.path("data"))))
	s.folder.Links = []string{"out"}
	s.rules.Unseen = []string{"out"}
	write(t, s.copy, "out/result", "new", "data/x", "new")
	s.expect(map[string]string{
		"out/result": "new", ".starling/replaced/run/out/result": "old", "data/x": "", ".starling/files/a/data/x": "new",
	})
}

func TestNoResultLeavesTheProject(t *testing.T) {
	t.Parallel()
	s, outside := newScene(t), t.TempDir()
	write(t, outside, "x", "other")
	must(t, os.Symlink(outside, s.folder.path("data")))
	write(t, s.copy, "best", "new")
	info, err := os.Stat(outside + "/x")
	must(t, err)
	forged := []host.Result{
		{File: project.File{Path: "data/x"}, Kind: host.Deleted, Was: describe(info)},
		{File: project.File{Path: "data"}, Kind: host.Cleared},
		{File: project.File{Path: "data/new", Mode: fs.ModeDir}},
		{File: project.File{Path: "x"}, Before: "../../.."},
	}
	for _, name := range []string{"../x", outside + "/x", "/", "", ".Git/config", ".starling/x", "last/x", "a\x00"} {
		for _, kind := range []host.Kind{host.Written, host.Deleted, host.Cleared} {
			forged = append(forged, host.Result{File: project.File{Path: name}, Kind: kind})
		}
	}
	for name, target := range map[string]string{"a": "..", "b": outside, "c": ".git", "d": "data/x", "last": "best"} {
		forged = append(forged, host.Result{File: project.File{Path: name, Mode: fs.ModeSymlink, Link: target}})
	}
	report, err := s.deliver(forged...)
	must(t, err)
	entries, _ := os.ReadDir(outside)
	isIntact := len(entries) == 1 && contents(t, outside)["x"] == "other"
	if !isIntact || !slices.Equal(report.Paths[Stored], []string{"best", "last"}) {
		t.Errorf("got %q, and %v outside", report.Paths, entries)
	}
}

func TestLaterResultsSupersedeOnlyUnchangedInterimFiles(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	write(t, s.copy, "same", "1", "grown", "1", "old/state", "1", "edited", "1", "annotated", "1")
	s.rules.Interim = map[string]string{}
	for _, name := range append(s.expect(nil).Paths[Stored], "old") {
		s.rules.Interim[name] = InterimStamp(s.folder.path(name))
	}
	write(t, s.folder.Root, "edited", "user", "annotated", "user")
	write(t, s.copy, "grown", "12", "edited", "12")
	must(t, errors.Join(os.RemoveAll(s.copy+"/old"), os.Remove(s.copy+"/annotated")))
	s.expect(map[string]string{
		"same": "1", ".starling/replaced/run/same": "",
		"grown": "12", ".starling/replaced/run/grown": "1",
		"edited": "user", ".starling/files/a/edited": "12",
		"annotated": "user", ".starling/replaced/run/old/state": "1",
	})
	if disk.Exists(s.folder.path("old")) {
		t.Error("the folder of a rotated checkpoint stays")
	}
}
