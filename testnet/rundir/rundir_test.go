package rundir

import (
	"errors"
	"os"
	"testing"

	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/testnet/manifest"
	"github.com/starling-ml/starling/testnet/results"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAbortedJobCanBeReadAndResumed(t *testing.T) {
	t.Parallel()
	files, err := settings.Open("../manifest/testdata/small.yaml")
	check(t, err)
	l, err := manifest.Load(settings.Sources{Files: files, Set: []string{"output.keep=all", "output.dir=" + t.TempDir()}})
	check(t, err)
	w, err := Create(l)
	check(t, err)
	for _, key := range []string{"whole", "truncated"} {
		check(t, w.StoreResult(key, "quorum-42", results.Result{Steps: 7}))
	}
	check(t, os.Truncate(w.resultPath("truncated"), 30))
	cause := errors.New("interrupted")
	if err := w.Abort(&results.Summary{V: FolderVersion, Partial: true}, cause); !errors.Is(err, cause) {
		t.Fatalf("Abort() = %v, want %v", err, cause)
	}

	f, err := OpenFolder(w.Path())
	check(t, err)
	if !f.Summary.Partial || f.Meta.Verdict != "error: interrupted" || f.Settings()["seed"] != "42" {
		t.Errorf("read back %+v", f)
	}

	check(t, l.Resume("latest"))
	w, err = Create(l)
	check(t, err)
	for key, want := range map[string]bool{"whole": true, "truncated": false, "missing": false} {
		if r, ok := w.LoadResult(key); ok != want || ok && r.Steps != 7 {
			t.Errorf("LoadResult(%q) = %d steps, %t", key, r.Steps, ok)
		}
	}
}
