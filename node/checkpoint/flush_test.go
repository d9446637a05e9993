package checkpoint

import (
	"testing"
	"testing/synctest"
	"time"
)

// The clock of synctest advances only while the store sleeps.
func TestSaveKeepsToItsRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, file := openStore(t, t.TempDir(), 1), Bytes("model", make([]byte, 2*flushChunk))
		frozen, err := s.Spool().Write(file.Write)
		if err != nil {
			t.Fatal(err)
		}
		defer frozen.Release()
		expect := func(what string, steps uint64, want time.Duration) {
			began := time.Now()
			_, err := s.SaveStaged(manifest(steps), map[string]*Staged{"frozen": frozen}, file)
			if took := time.Since(began); err != nil || took != want {
				t.Errorf("%s took %s, want %s; %v", what, took, want, err)
			}
		}
		s.SetRate(flushChunk)
		expect("the first save", 1, 4*time.Second)
		expect("a save that links the frozen file", 2, 2*time.Second)
		time.AfterFunc(time.Second/2, func() { s.SetRate(0) })
		expect("a save whose limit is lifted", 3, time.Second)
	})
}
