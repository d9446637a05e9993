package rundir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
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
	l := load(t)
	w, err := Create(l)
	check(t, err)
	for _, key := range []string{"whole", "truncated"} {
		check(t, w.StoreResult(key, "quorum-42", results.Result{Steps: 7}))
	}
	check(t, os.Truncate(resultPath(w.Path(), "truncated"), 30))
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

func load(t *testing.T, set ...string) *manifest.Loaded {
	t.Helper()
	files, err := settings.Open("../manifest/testdata/small.yaml")
	check(t, err)
	set = append(set, "output.keep=all", "output.dir="+t.TempDir())
	l, err := manifest.Load(settings.Sources{Files: files, Set: set})
	check(t, err)
	return l
}

// checkPartial checks that a folder has these results and no verdicts.
func checkPartial(t *testing.T, path string, done int, steps ...uint64) {
	t.Helper()
	f, err := OpenFolder(path)
	check(t, err)
	var got []uint64
	for _, r := range f.Summary.Runs {
		got = append(got, r.Steps)
	}
	if !f.Summary.Partial || len(f.Summary.Expectations) > 0 || f.Done != done || !slices.Equal(got, steps) {
		t.Errorf("%d done, summary %+v; want %d done and the steps %v", f.Done, f.Summary, done, steps)
	}
}

func TestRunningJobHasOnlyItsOwnResults(t *testing.T) {
	t.Parallel()
	l := load(t, "seeds=3")
	w, err := Create(l)
	check(t, err)
	checkPartial(t, w.Path(), 0)
	check(t, w.StoreResult("b", "", results.Result{Steps: 2}))
	check(t, w.StoreResult("a", "", results.Result{Steps: 1}))
	checkPartial(t, w.Path(), 2, 2, 1)
	check(t, os.Remove(filepath.Join(w.Path(), progressFile))) // as in a folder of the released version
	checkPartial(t, w.Path(), 2, 1, 2)
	_, err = w.Finish(l, &results.Summary{V: FolderVersion, Expectations: []results.Verdict{{OK: true}}})
	check(t, err)

	check(t, l.Resume("latest"))
	w, err = Create(l)
	check(t, err)
	w.LoadResult("b")
	checkPartial(t, w.Path(), 1, 2)
	_ = w.Fail(errors.New("interrupted"))
	checkPartial(t, w.Path(), 1, 2)
}

func TestTuningRunsCountButAreNotReported(t *testing.T) {
	t.Parallel()
	l := load(t, "tune={keys: {train.lr: [0.1, 0.2]}}")
	w, err := Create(l)
	check(t, err)
	check(t, w.StoreResult("tuning", "", results.Result{Steps: 1}))
	check(t, w.StoreResult("reported", "", results.Result{Steps: 2, Tuned: map[string]string{"train.lr": "0.1"}}))
	checkPartial(t, w.Path(), 2, 2)
}

func TestEventsAreWrittenBeforeTheRunEnds(t *testing.T) {
	t.Parallel()
	plans, err := load(t).Plans()
	check(t, err)
	p := plans[0]
	p.Dir = t.TempDir()
	r, err := NewRecorder(p, 0)
	check(t, err)
	r.Journal.Eval(results.Moment{})
	r.Observe(0, "0", consensus.Joined{Peer: "1"}, nil)
	for file, want := range map[string]string{"events.jsonl": `"ev":"eval"`, "peers/1/events.jsonl": `"ev":"run.start"`} {
		text, err := os.ReadFile(filepath.Join(p.Dir, file))
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %s: %q, %v", file, want, text, err)
		}
	}
	check(t, r.Close(0, nil))
}

func TestResumedJobDoesNotCreateTheOutputFolder(t *testing.T) {
	t.Parallel()
	w, err := Create(load(t))
	check(t, err)
	l := load(t)
	check(t, os.Remove(l.Output.Dir))
	check(t, l.Resume(w.Path()))
	_, err = Create(l)
	check(t, err)
	if _, err := os.Stat(l.Output.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat(%s) = %v, want no such folder", l.Output.Dir, err)
	}
}

func TestLatestJobInAFolderWithBrackets(t *testing.T) {
	t.Parallel()
	l := load(t)
	l.Output.Dir += "/runs [1]"
	w, err := Create(l)
	check(t, err)
	check(t, l.Resume("latest"))
	if l.ResumeDir() != w.Path() {
		t.Errorf("resumes %s, want %s", l.ResumeDir(), w.Path())
	}
}
