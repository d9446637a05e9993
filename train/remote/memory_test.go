//go:build unix

package remote

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/shm"
)

// names lists a folder.
func names(t *testing.T, folder string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

// TestWhatAKilledAgentLeftIsRemoved opens a listener where another agent lives and a third was killed.
func TestWhatAKilledAgentLeftIsRemoved(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	living, err := shm.New(folder, 100, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"starling-notes", filepath.Base(living.Path)}
	for _, name := range []string{"starling-notes", shm.Prefix + "1"} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte("parameters"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	open(t, Config{Memory: folder})
	slices.Sort(want)
	if left := names(t, folder); !slices.Equal(left, want) {
		t.Errorf("%q are left, want %q", left, want)
	}
	if err := living.Release(); err != nil {
		t.Error(err)
	}
}

// TestNothingIsLeftOfATrainerThatWasAboutToAttach closes the listener before the first step and while there is no file
// yet.
func TestNothingIsLeftOfATrainerThatWasAboutToAttach(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	d, err := Open(Config{Socket: filepath.Join(t.TempDir(), "s"), Memory: folder, Say: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	c, err := Attach(d.config.Socket, Shared, vector(2))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if left := names(t, folder); len(left) != 1 {
		t.Errorf("%q are there before the first step", left)
	}
	if err := d.Close(); err != nil {
		t.Error(err)
	}
	if _, err := shm.New(folder, 100, d.closed); !errors.Is(err, os.ErrClosed) {
		t.Errorf("memory behind a closed listener: %v", err)
	}
	if left := names(t, folder); len(left) > 0 {
		t.Errorf("%q are left", left)
	}
}
