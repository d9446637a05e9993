package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func failsWith[T any](err error) func(T) error { return func(T) error { return err } }

func TestLimitedFileSystems(t *testing.T) {
	noLock, noSync, noDelete := realFileSystem, realFileSystem, realFileSystem
	noLock.lock = failsWith[*os.File](syscall.ENOSYS)
	noSync.syncDir = failsWith[*os.File](syscall.EINVAL)
	noDelete.removeAll = failsWith[string](syscall.EBUSY)
	for want, system := range map[string]fileSystem{"no locks": noLock, "cannot sync": noSync, "files stay": noDelete} {
		t.Run(want, func(t *testing.T) {
			if want == "cannot sync" && runtime.GOOS == "windows" {
				t.Skip("the store never syncs a directory there")
			}
			dir := t.TempDir()
			s, err := openOn(system, dir, 1)
			if err != nil {
				t.Fatal(err)
			}
			var warnings []string
			for step := range uint64(4) {
				save(t, s, step+1)
				warnings = append(warnings, s.Warnings()...)
			}
			if len(warnings) != 1 || !strings.Contains(warnings[0], want) || !strings.Contains(warnings[0], dir) {
				t.Errorf("warnings %q", warnings)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = openStore(t, dir, 1)
			expectLatest(t, s, 4)
			save(t, s, 5)
			if names, err := s.names(); len(names) != 1 || len(s.Warnings()) > 0 {
				t.Errorf("without the limit, %q remain (%v)", names, err)
			}
		})
	}
}

func TestAFailedSyncFailsTheSave(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the store never syncs a directory there")
	}
	s := openStore(t, t.TempDir(), 1)
	s.fs.syncDir = failsWith[*os.File](syscall.EIO)
	if _, err := s.Save(manifest(1), content(1)...); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v", err)
	}
}

func TestASecondAgentIsNoticedWithoutFileLocks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs abstract sockets")
	}
	system, dir := realFileSystem, t.TempDir()
	system.lock = failsWith[*os.File](syscall.ENOLCK)
	for range 2 { // Close releases the lock
		first, err := openOn(system, dir, 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := openOn(system, dir+"/.", 1); !errors.Is(err, ErrLocked) {
			t.Errorf("got %v", err)
		}
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The first checkpoints were written and archived while the clock was an hour ahead.
func TestTheClockDoesNotOrderCheckpoints(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run[1]") // a pattern would not match this name
	s, ahead := openStore(t, dir, 1), time.Now().Add(time.Hour)
	if err := errors.Join(
		os.Mkdir(filepath.Join(dir, fmt.Sprintf("aside-ckpt-00000099-%d-old", ahead.UnixNano())), 0o755),
		os.Chtimes(filepath.Join(dir, save(t, s, 1).Name), ahead, ahead),
	); err != nil {
		t.Fatal(err)
	}
	save(t, s, 9)
	expectLatest(t, s, 9)
	save(t, s, 5) // retires step 9
	archived, err := s.list(asidePrefix)
	if len(archived) != 1 || !slices.Contains(strings.Split(archived[0], "-"), "00000009") {
		t.Errorf("archived %q (%v), want only step 9", archived, err)
	}
}
