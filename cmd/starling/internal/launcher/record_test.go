package launcher

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestARunFollowsAMovedProjectButNotACopy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	in := func(name string) *Launcher { return &Launcher{Root: filepath.Join(dir, name)} }
	original, copied, linked := in("original"), in("copied"), in("linked")
	r := &Run{Project: "p", Name: "r", Settings: Settings{Command: []string{"x"}, Peers: []Peer{{Name: "a"}}}}
	if err := errors.Join(os.MkdirAll(original.path(), 0o700), original.save(r),
		os.CopyFS(copied.Root, os.DirFS(original.Root))); err != nil {
		t.Fatal(err)
	}
	if _, err := copied.Start(t.Context(), r.Settings, Auto); !errors.Is(err, errCopied) {
		t.Errorf("a start in the copy: got %v", err)
	}
	if _, err := copied.Start(t.Context(), Settings{Output: "x.y"}, Fresh); err == nil || errors.Is(err, errCopied) {
		t.Errorf("a fresh start in the copy: got %v, want the error of its output", err)
	}
	if os.Symlink(original.Root, linked.Root) == nil {
		if _, err := linked.Load(); err != nil {
			t.Errorf("through a link: %v", err)
		}
	}
	if err := os.RemoveAll(original.Root); err != nil {
		t.Fatal(err)
	}
	if _, err := copied.Load(); err != nil {
		t.Errorf("after a move: %v", err)
	}
}

func TestAStopThatCannotBeRecordedSaysSo(t *testing.T) {
	t.Parallel()
	_, err := (&Launcher{Root: t.TempDir()}).Stop(t.Context(), &Run{})
	if err == nil || !strings.HasPrefix(err.Error(), "no peer was stopped") {
		t.Errorf("got %v", err)
	}
}
