package launcher

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
	"github.com/starling-ml/starling/cmd/starling/internal/launcher/project"
)

func newInbox(t *testing.T) *inbox {
	t.Helper()
	t.Parallel()
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	r := &Run{Name: "run", Began: time.Unix(2000, 0), Settings: Settings{MaxReturn: 100}}
	return &inbox{Launcher: &Launcher{Root: root.Name()}, run: r, root: root, peer: "a", stamps: map[string]string{}}
}

func result(name string) host.Result { return host.Result{File: project.File{Path: name, Size: 6}} }

// take passes results to the inbox, whose files hold the word script.
func take(t *testing.T, in *inbox, results ...host.Result) {
	t.Helper()
	for _, f := range in.choose(results) {
		if err := in.store(f, strings.NewReader("script")); err != nil {
			t.Fatal(err)
		}
	}
	in.createLinks()
}

func TestAResultReplacesNoFileThatHasChanged(t *testing.T) {
	in := newInbox(t)
	for name, modified := range map[string]int64{"copied": 1000, "edited": 1500, "ignored": 1000, "created": 3000} {
		err := in.root.WriteFile(name, []byte("user"), 0o600)
		if err := errors.Join(err, in.root.Chtimes(name, time.Time{}, time.Unix(modified, 0))); err != nil {
			t.Fatal(err)
		}
		f := result(name)
		if name == "copied" || name == "edited" {
			f.Was = project.File{Path: name, Size: 4, Modified: 1000e9}
		}
		take(t, in, f)
	}
	take(t, in, result("out/new"), host.Result{File: project.File{Path: "large", Size: 101}})
	for name, want := range map[string]string{
		"out/new": "script", "copied": "script", "large": "",
		"edited": "user", ".starling/files/a/edited": "script",
		"created": "user", ".starling/files/a/created": "script",
		"ignored": "script", ".starling/replaced/run/ignored": "user",
	} {
		if got, _ := in.root.ReadFile(name); string(got) != want {
			t.Errorf("%s holds %q, want %q", name, got, want)
		}
	}
}

func TestNoResultLeavesTheProject(t *testing.T) {
	in := newInbox(t)
	outside := t.TempDir()
	if err := in.root.Symlink(outside, "data"); err != nil {
		t.Fatal(err)
	}
	var results []host.Result
	for _, name := range []string{"../x", filepath.Join(outside, "x"), ".Git/config", ".starling/x", "data/x", "best"} {
		results = append(results, result(name))
	}
	for name, target := range map[string]string{"a": "..", "b": outside, "c": ".git", "d": "data/x", "last": "best"} {
		results = append(results, host.Result{File: project.File{Path: name, Mode: fs.ModeSymlink, Link: target}})
	}
	take(t, in, results...)
	if written, _ := os.ReadDir(outside); len(written) > 0 || !slices.Equal(in.stored, []string{"best", "last"}) {
		t.Errorf("stored %q, and %v outside", in.stored, written)
	}
}
