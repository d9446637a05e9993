package checkpoint

import (
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
)

func TestKeptCheckpointsOutliveLaterOnes(t *testing.T) {
	s := openStore(t, t.TempDir(), 1)
	if path, err := s.Keep(true); path != "" || err != nil {
		t.Errorf("an empty store keeps %q, %v", path, err)
	}
	var paths []string
	for step := range uint64(4) {
		save(t, s, 10+step)
		path, err := s.Keep(step == 0)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	expectLatest(t, s, 13)
	save(t, s, 20)
	for i, stays := range []bool{true, false, false, true} { // the permanent one and the newest other
		found, err := Find(paths[i])
		if (err == nil) != stays || stays && found.Manifest.Steps != uint64(10+i) {
			t.Errorf("%s: %v", paths[i], err)
		}
	}
}

func TestCopiesDoNotPileUpWithoutASave(t *testing.T) {
	s := openStore(t, t.TempDir(), 2)
	save(t, s, 10)
	for range 4 {
		if _, err := s.Keep(false); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := aside(t, s), []string{"10-old", "10-old"}; !slices.Equal(got, want) {
		t.Errorf("the copies are %q, want %q", got, want)
	}
}

func TestADuplicateIsAWholeCheckpoint(t *testing.T) {
	s, target := openStore(t, t.TempDir(), 1), t.TempDir()
	saved := save(t, s, 10)
	if err := s.duplicate(filepath.Join(s.dir, saved.Name), target); err != nil {
		t.Fatal(err)
	}
	if found, err := Find(target); err != nil || found.Manifest.Steps != 10 {
		t.Errorf("the copy: %v", err)
	}
}

func TestACheckpointThatCannotBeCopiedIsPutAside(t *testing.T) {
	for _, next := range []uint64{5, 10, 20} {
		s := openStore(t, t.TempDir(), 1)
		save(t, s, 10)
		works := s.fault
		s.fault = func(string) error { return syscall.ENOSPC }
		if _, err := s.Keep(true); err == nil {
			t.Fatal("the copy has succeeded")
		}
		s.fault = works
		for step := range uint64(3) {
			save(t, s, next+step)
		}
		if got := aside(t, s); !slices.Equal(got, []string{"10"}) {
			t.Errorf("after step %d: %q are aside", next, got)
		}
	}
}

func TestPruningKeepsTheMostValuableSkippedCheckpoints(t *testing.T) {
	for usable, want := range map[int][]string{0: {"10", "20", "30", "40"}, 1: {"40-old"}} {
		s := openStore(t, t.TempDir(), 4)
		for i, step := range []uint64{10, 20, 30, 40} {
			if saved := save(t, s, step); i >= usable {
				remove(t, filepath.Join(s.dir, saved.Name, "trainer"))
			}
		}
		if _, _, err := s.Latest(mine); err != nil {
			t.Fatal(err)
		}
		s.keep = 1
		if save(t, s, 15); !slices.Equal(aside(t, s), want) {
			t.Errorf("%d usable: %q are aside, want %q", usable, aside(t, s), want)
		}
	}
}

// aside returns the steps of the archived checkpoints, each with its suffix.
func aside(t *testing.T, s *Store) []string {
	t.Helper()
	names, err := s.list(asidePrefix)
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range names {
		names[i] = regexp.MustCompile(`aside-ckpt-0*(\d+)-\d+`).ReplaceAllString(name, "$1")
	}
	return names
}
