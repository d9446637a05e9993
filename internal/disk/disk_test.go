package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"
)

func TestUnsupported(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{
		syscall.EINVAL: true, syscall.ENOSYS: true, syscall.ENOTSUP: true, syscall.ENOLCK: true,
		syscall.EIO: false, syscall.ENOSPC: false, syscall.EDQUOT: false, syscall.EWOULDBLOCK: false,
	} {
		if got := Unsupported(&fs.PathError{Op: "sync", Err: errno}); got != want {
			t.Errorf("Unsupported(%v) = %t", errno, got)
		}
	}
}

func TestSyncReportsOnlyRealFailures(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems answer differently for a pipe")
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(Sync(w), w.Close(), r.Close()); err != nil {
		t.Error(err)
	}
	if Sync(w) == nil {
		t.Error("no error for a closed file")
	}
}

func TestRetry(t *testing.T) {
	busy := errors.New("busy")
	for _, c := range []struct {
		failure         error
		failures, calls int
		want            error
	}{{busy, 0, 1, nil}, {busy, 3, 4, nil}, {busy, 100, 11, busy}, {fs.ErrNotExist, 3, 1, fs.ErrNotExist}} {
		calls := 0
		err := retry(func() error {
			if calls++; calls <= c.failures {
				return c.failure
			}
			return nil
		}, func(err error) bool { return errors.Is(err, busy) }, func(time.Duration) {})
		if !errors.Is(err, c.want) || calls != c.calls {
			t.Errorf("%d times %v: got %v after %d calls", c.failures, c.failure, err, calls)
		}
	}
}

func TestCannotProtect(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes")
	}
	asOnFAT := func(dir, pattern string) (*os.File, error) {
		file, err := os.CreateTemp(dir, pattern)
		return file, errors.Join(err, file.Chmod(0o755))
	}
	readOnly := func(string, string) (*os.File, error) { return nil, syscall.EROFS }
	dir := t.TempDir()
	path := filepath.Join(dir, "run.key")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o755)); err != nil {
		t.Fatal(err)
	}
	if CannotProtect(path) || cannotProtect(path, readOnly) {
		t.Error("a wrong mode was excused on a file system that may keep modes")
	}
	if !cannotProtect(path, asOnFAT) {
		t.Error("a file system without modes was not detected")
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory holds %v (%v)", entries, err)
	}
}
