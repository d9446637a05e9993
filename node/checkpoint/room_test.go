package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// crowdedStore returns a store with checkpoints of every kind. Step 1 was put aside, 3 is shared, 4 has the lowest
// loss, and 9 was retired.
func crowdedStore(t *testing.T) *Store {
	t.Helper()
	s := openStore(t, t.TempDir(), 10)
	save(t, s, 1)
	if _, err := s.PutAside(); err != nil {
		t.Fatal(err)
	}
	save(t, s, 9)
	for steps := uint64(2); steps <= 6; steps++ {
		m, loss := manifest(steps), float64((steps-4)*(steps-4))
		m.Shared, m.Loss = steps == 3, &loss
		if _, err := s.Save(m, content(steps)...); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// held returns the steps of all checkpoints in the store's directory, including archived ones.
func held(t *testing.T, s *Store) (steps []uint64) {
	t.Helper()
	names, err := s.list("")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if m, err := readManifest(filepath.Join(s.dir, name)); err == nil {
			steps = append(steps, m.Steps)
		}
	}
	slices.Sort(steps)
	return steps
}

func TestRoomIsMadeInTheOrderOfValue(t *testing.T) {
	t.Parallel()
	for _, full := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		for _, spooled := range []bool{false, true} {
			s := crowdedStore(t)
			s.SetMakeRoom(true)
			var seen [][]uint64
			write := func(w io.Writer) error {
				if _, measuring := w.(*counter); !measuring {
					seen = append(seen, held(t, s))
				}
				return full
			}
			var err error
			if spooled {
				_, err = s.Spool().Write(write)
			} else {
				_, err = s.Save(manifest(7), File{"model", write})
			}
			const want = "[[1 2 3 4 5 6 9] [1 3 4 5 6 9] [1 3 4 6 9] [1 3 4 6] [1 3 6]]"
			if !errors.Is(err, full) || fmt.Sprint(seen) != want {
				t.Errorf("%v after attempts with %v", err, seen)
			}
			if said := s.Warnings(); len(said) != 4 || !strings.Contains(said[0], "deleted ckpt-00000002") {
				t.Errorf("the warnings are %q", said)
			}
			expectLatest(t, s, 6)
		}
	}
}

func TestRoomIsMadeOnlyAsNeeded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		allowed bool
		failure error
		want    []uint64
	}{
		{"a full disk", true, syscall.ENOSPC, []uint64{1, 3, 4, 5, 6, 7, 9}},
		{"by default", false, syscall.ENOSPC, []uint64{1, 2, 3, 4, 5, 6, 9}},
		{"another error", true, syscall.EIO, []uint64{1, 2, 3, 4, 5, 6, 9}},
		{"a failed sync", true, unsyncedError{syscall.ENOSPC}, []uint64{1, 2, 3, 4, 5, 6, 9}},
	} {
		s := crowdedStore(t)
		s.SetMakeRoom(c.allowed)
		s.fault = func(string) error {
			if slices.Contains(held(t, s), 2) {
				return c.failure
			}
			return nil
		}
		_, err := s.Save(manifest(7), content(7)...)
		if got := held(t, s); !slices.Equal(got, c.want) || (err == nil) != slices.Contains(c.want, 7) {
			t.Errorf("%s: %v are left, error %v", c.name, got, err)
		}
	}
}

func TestRoomLeavesAnIntactCheckpoint(t *testing.T) {
	t.Parallel()
	s := openStore(t, t.TempDir(), 10)
	for steps := range uint64(4) {
		save(t, s, steps)
	}
	if err := os.Truncate(filepath.Join(s.dir, "ckpt-00000003", "model"), 1); err != nil {
		t.Fatal(err)
	}
	s.SetMakeRoom(true)
	if _, err := s.Spool().Write(func(io.Writer) error { return syscall.ENOSPC }); err == nil {
		t.Error("the write succeeded")
	}
	if got := held(t, s); !slices.Equal(got, []uint64{2}) {
		t.Errorf("%v are left", got)
	}
}
