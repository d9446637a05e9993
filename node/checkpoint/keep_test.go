package checkpoint

import (
	"path/filepath"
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
