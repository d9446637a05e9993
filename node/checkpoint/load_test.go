package checkpoint

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindReturnsNewestValid(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, err := Find(dir); !errors.Is(err, ErrNone) || err.Error() != dir+" holds no checkpoint" {
		t.Errorf("an empty folder: %v", err)
	}
	s, err := Open(dir, 3)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() }) // Find must not need the lock
	for steps := range uint64(3) {
		if _, err := s.Save(Manifest{Steps: steps}, Bytes("a", []byte{byte(steps)})); err != nil {
			t.Fatal(err)
		}
	}
	newest := filepath.Join(dir, "ckpt-00000002")
	if err := os.WriteFile(filepath.Join(newest, "a"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	found, err := Find(dir)
	if err != nil || found.Manifest.Steps != 1 {
		t.Errorf("below a folder: %+v, %v", found, err)
	}
	const want = "checkpoint ckpt-00000002 was skipped: a does not have the content that was saved (SHA-256 differs); " +
		"using the older ckpt-00000001, from step 1"
	if found.Fallback != want {
		t.Errorf("the warning is %q", found.Fallback)
	}
	if found, err = Find(filepath.Join(dir, "ckpt-00000000")); err != nil || found.Manifest.Steps != 0 {
		t.Errorf("a checkpoint itself: %+v, %v", found, err)
	}
	if _, err = Find(newest); err == nil || !strings.Contains(err.Error(), "SHA-256 differs") {
		t.Errorf("a damaged checkpoint: %v", err)
	}
}

func TestFindDuringAReplacement(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openStore(t, dir, 3)
	save(t, s, 1)
	save(t, s, 2)
	s.fault = func(string) error {
		if found, err := Find(dir); err != nil || found.Manifest.Steps != 2 || found.Fallback != "" {
			t.Errorf("found %+v, %v", found, err)
		}
		return nil
	}
	save(t, s, 2)
}

func TestFindReportsSkipped(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "ckpt-00000001"), 0o755); err != nil {
		t.Fatal(err)
	}
	want := "checkpoint ckpt-00000001 was skipped: it has no manifest.json"
	if _, err := Find(dir); err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}
