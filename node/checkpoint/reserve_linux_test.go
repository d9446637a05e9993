package checkpoint

import (
	"bytes"
	"context"
	"math"
	"os"
	"path/filepath"
	"testing"
)

func temporaries(t *testing.T, s *Store) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(s.dir, savingPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestACheckpointHasOnlyTheContentOfAReservedFile(t *testing.T) {
	s := openStore(t, t.TempDir(), 1)
	for i, size := range []int{10, 2 << 20, 5 << 20, 2<<20 + 1} {
		want, reserved := bytes.Repeat([]byte{7}, size), s.Spool().Reserve(t.Context(), 3<<20)
		path, _ := reserved.Room()
		if path == "" {
			t.Fatal("no file was reserved")
		}
		staged, err := s.Spool().Into(reserved).Write(Bytes("", want).Write)
		if byClient := i == 3; byClient {
			staged.Release()
			reserved = s.Spool().Reserve(t.Context(), 3<<20)
			path, _ = reserved.Room()
			err = os.WriteFile(path, append(want, 8), 0o600)
			staged = reserved.Stage(int64(size))
		}
		if reserved.Discard(); err != nil || (staged.path == path) != (size > maxInMemory) {
			t.Fatalf("%d bytes were staged in %q, error %v", size, staged.path, err)
		}
		if _, err := s.SaveStaged(manifest(uint64(i+1)), map[string]*Staged{"trainer.bin": staged}); err != nil {
			t.Fatal(err)
		}
		staged.Release()
		found, err := Find(s.dir)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := found.ReadAll("trainer.bin"); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes came back as %d, error %v", size, len(got), err)
		}
	}
	if left := temporaries(t, s); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

func TestAReservationThatFailsLeavesNothing(t *testing.T) {
	s := openStore(t, t.TempDir(), 1)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Spool().Reserve(cancelled, 3<<20) != nil || s.Spool().Reserve(t.Context(), math.MaxInt64/4) != nil ||
		len(temporaries(t, s)) > 0 {
		t.Error("a file was reserved")
	}
}
