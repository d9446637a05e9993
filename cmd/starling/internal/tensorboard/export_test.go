package tensorboard

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/starling-ml/starling/observe"
)

// folders returns the path of a log and a folder for the export.
func folders(t *testing.T) (log, dir string) {
	t.Helper()
	return filepath.Join(t.TempDir(), "events.jsonl"), t.TempDir()
}

func TestCurves(t *testing.T) {
	t.Parallel()
	log, dir := folders(t)
	p, nan := begin("A", "pc", 0), observe.Number(math.NaN())
	appendTo(t, log,
		p.line(0, observe.RunStart{}), p.line(1, window(10)),
		// A slow step without a loss spans two windows.
		p.line(2, observe.Window{Span: 1, Step: 10, Loss: nan, Wait: 1, Distance: 3}),
		p.line(3, observe.Window{Span: 1, Step: 11, Steps: 1, Loss: nan, Distance: nan}),
		p.line(3, observe.Figures{Step: 11, Values: map[string]observe.Number{"lr": 0.125, "eval/f1": 1}}),
		p.line(3, observe.Eval{Step: 11, On: "own", Metrics: map[string]float64{"eval/f1": 1, "eval/loss": math.Inf(1)}}),
		`{"peer":"A","name":"pc","run":"lab","seq":9,"ev":"window","steps":"many"}`+"\n",
	)
	export(t, dir, log)
	want := map[string]string{
		"lab/pc-A start":                   "0/0",
		"lab/pc-A train/loss":              "1/10=0.5",
		"lab/pc-A train/steps_per_second":  "1/10=10 3/11=0.5",
		"lab/pc-A mesh/waiting_ratio":      "1/10=0.25 3/11=0.5",
		"lab/pc-A mesh/consensus_distance": "1/10=2 3/11=3",
		"lab/pc-A figures/lr":              "3/11=0.125",
		"lab/pc-A eval/f1":                 "3/11=1",
		"lab/pc-A eval/loss":               "3/11=NaN",
	}
	if diff := cmp.Diff(want, curves(t, dir)); diff != "" {
		t.Errorf("curves (-want +got):\n%s", diff)
	}
}

// TestResumedAgent exports a log in two parts, cut at every line and within it, and expects the bytes of one export.
func TestResumedAgent(t *testing.T) {
	t.Parallel()
	first, second := begin("A", "pc", 100), begin("A", "pc", 0) // the clock was set back
	lines := []string{
		first.line(0, observe.RunStart{}), first.line(1, window(10)),
		first.line(1, observe.Eval{Step: 10, Metrics: map[string]float64{"eval/loss": 1}}),
		first.line(2, window(20)), first.line(3, window(30))[:50] + "\n",
		second.line(0, observe.RunStart{Steps: 10}), second.line(1, window(20)),
	}
	log, whole := folders(t)
	appendTo(t, log, lines...)
	export(t, whole, log)
	wantCurves(t, whole, map[string]string{
		"lab/pc-A start": "100/0 0/11", "lab/pc-A train/loss": "101/10=0.5 102/20=0.5 1/20=0.5",
	})
	want, err := os.ReadFile(filepath.Join(whole, "lab", "pc-A", fileName))
	check(t, err)
	text, end := strings.Join(lines, ""), 0
	for _, line := range lines {
		end += len(line)
		for _, cut := range []int{end - 9, end} {
			log, dir := folders(t)
			appendTo(t, log, text[:cut])
			follower := export(t, dir, log)
			appendTo(t, log, text[cut:])
			export(t, dir, log)
			check(t, follower.Update(t.Context()))
			got, err := os.ReadFile(filepath.Join(dir, "lab", "pc-A", fileName))
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("cut at byte %d: %v: %v", cut, err, curves(t, dir))
			}
		}
	}
}

func TestIncompleteRecordIsReplaced(t *testing.T) {
	t.Parallel()
	log, dir := folders(t)
	p := begin("A", "pc", 0)
	appendTo(t, log, p.line(0, observe.RunStart{}), p.line(1, window(10)))
	export(t, dir, log)
	path := filepath.Join(dir, "lab", "pc-A", fileName)
	want, err := os.ReadFile(path)
	check(t, err)
	for size := range want {
		check(t, os.WriteFile(path, want[:size], 0o644))
		export(t, dir, log)
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("a file cut at byte %d was not restored: %v", size, err)
		}
	}
}

func TestRotation(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"events.jsonl", "my.log", "log"} {
		folder, dir := t.TempDir(), t.TempDir()
		log, ext := filepath.Join(folder, name), filepath.Ext(name)
		rotated := func(n int) string { return fmt.Sprintf("%s.%04d%s", strings.TrimSuffix(log, ext), n, ext) }
		p := begin("A", "pc", 0)
		header := p.line(0, observe.RunStart{})
		appendTo(t, log, header, p.line(1, window(10)))
		follower := export(t, dir, log)
		for n := 1; n <= 2; n++ {
			appendTo(t, log, p.line(float64(n+1), window(uint64(10*n+10))))
			check(t, os.Rename(log, rotated(9998+n)))
			appendTo(t, log, header)
		}
		appendTo(t, log, p.line(4, window(40)))
		check(t, follower.Update(t.Context()))
		want := map[string]string{
			"lab/pc-A start": "0/0", "lab/pc-A train/loss": "1/10=0.5 2/20=0.5 3/30=0.5 4/40=0.5",
		}
		wantCurves(t, dir, want)
		other := t.TempDir()
		export(t, other, log)
		wantCurves(t, other, want)

		check(t, os.Remove(rotated(9999)))
		if added := export(t, dir, log).Added(); added != 0 {
			t.Errorf("%s: %d events added after the oldest file was deleted", name, added)
		}
		wantCurves(t, dir, want)
	}
}

// TestFollowsRealLog reads a log while its writer rotates it.
func TestFollowsRealLog(t *testing.T) {
	t.Parallel()
	path, dir := folders(t)
	source := observe.Source{Run: "lab", Peer: "A", Name: "pc", Start: epoch}
	log, err := observe.OpenLog(observe.LogConfig{Source: source, Level: observe.Windows, Path: path, RotateBytes: 2000})
	check(t, err)
	log.Emit(0, observe.RunStart{})
	e := export(t, dir, filepath.Dir(path))
	var want []string
	for step := uint64(1); step <= 300; step++ {
		log.Emit(0, window(step))
		want = append(want, fmt.Sprintf("0/%d=0.5", step))
		if step%3 == 0 {
			check(t, e.Update(t.Context()))
		}
	}
	check(t, log.Close())
	check(t, e.Finish(t.Context()))
	wantCurves(t, dir, map[string]string{"lab/pc-A train/loss": strings.Join(want, " ")})
}

func TestOverwrittenLog(t *testing.T) {
	t.Parallel()
	log, dir := folders(t)
	first, second := begin("A", "pc", 0), begin("A", "pc", 10)
	appendTo(t, log, first.line(0, observe.RunStart{}), first.line(1, window(10)))
	e := export(t, dir, log)
	check(t, os.Truncate(log, 0))
	appendTo(t, log, second.line(0, observe.RunStart{}), second.line(1, window(10)), second.line(2, window(20)))
	check(t, e.Update(t.Context()))
	wantCurves(t, dir, map[string]string{
		"lab/pc-A start": "0/0 10/0", "lab/pc-A train/loss": "1/10=0.5 11/10=0.5 12/20=0.5",
	})
}

func TestAverageHasMeanStep(t *testing.T) {
	t.Parallel()
	folder, dir := filepath.Join(t.TempDir(), "job", "auto"), t.TempDir()
	path := func(peer string) string { return filepath.Join(folder, "peers", peer, "events.jsonl") }
	journal, a, b := begin("network", "network", 0), begin("0", "0", 0), begin("1", "average", 0)
	eval := observe.Eval{On: "mean", Metrics: map[string]float64{"eval/loss": 1}}
	appendTo(t, filepath.Join(folder, "events.jsonl"),
		journal.line(0, observe.RunStart{}), journal.line(0.5, eval), journal.line(2, eval), journal.line(3, eval),
		journal.line(99, eval))
	appendTo(t, path("0"), a.line(0, observe.RunStart{}), a.line(1, window(30)), a.line(2, window(60)))
	appendTo(t, path("1"), b.line(0, observe.RunStart{}), b.line(1, window(10)))
	e := New(dir, nil)
	check(t, e.Find(folder))
	want := func(points string) {
		t.Helper()
		check(t, e.Update(t.Context()))
		wantCurves(t, dir, map[string]string{"job/auto/average eval/loss": points})
	}
	want("0.5/10=1")
	appendTo(t, path("1"), b.line(2, window(20)))
	want("0.5/10=1 2/40=1")
	appendTo(t, path("0"), a.line(42, window(1660))) // the other peer was killed
	want("0.5/10=1 2/40=1 3/60=1")
	check(t, e.Finish(t.Context()))
	wantCurves(t, dir, map[string]string{
		"job/auto/average eval/loss":       "0.5/10=1 2/40=1 3/60=1 99/840=1",
		"job/auto/peer-average train/loss": "1/10=0.5 2/20=0.5",
	})
	if added := export(t, dir, filepath.Dir(folder)).Added(); added != 0 {
		t.Errorf("an export of the parent folder added %d events", added)
	}
}

func TestEqualNamesStayApart(t *testing.T) {
	t.Parallel()
	folder, dir := t.TempDir(), t.TempDir()
	for _, name := range []string{"A", "B"} {
		appendTo(t, filepath.Join(folder, "events.jsonl"), begin(name, "pc", 0).line(1, window(10)))
		appendTo(t, filepath.Join(folder, name, "job", "auto", "events.jsonl"),
			begin("network", "network", 0).line(1, observe.Eval{On: "mean", Metrics: map[string]float64{"eval/loss": 1}}))
	}
	if runs := export(t, dir, folder).Runs(); runs != 4 {
		t.Errorf("%d runs, want 4: %v", runs, curves(t, dir))
	}
}

func TestNamesStayInside(t *testing.T) {
	t.Parallel()
	log, outer := folders(t)
	names := []string{
		"../x", "..", ".", "", "/x", `..\x`, "a/b", "a%2Fb", "C:", "a\x00b", "Zoë",
		strings.Repeat("é", 300), strings.Repeat("é", 301),
	}
	for _, name := range names {
		source := observe.Source{Run: name, Peer: name, Name: name, Start: epoch}
		var line bytes.Buffer
		observe.NewStream(&line, source, observe.Windows).Emit(0, window(10))
		appendTo(t, log, line.String())
	}
	export(t, filepath.Join(outer, "a", "tb"), log)
	files, err := filepath.Glob(filepath.Join(outer, "a", "tb", "*", "*", fileName))
	if err != nil || len(files) != len(names) || len(curves(t, outer)) != 4*len(names) {
		t.Errorf("%d runs for %d names: %v: %q", len(files), len(names), err, files)
	}
}

func FuzzEscape(f *testing.F) {
	f.Add("../x")
	f.Fuzz(func(t *testing.T, name string) {
		if e := escape(name); len(e) > 255 || e[0] == '.' || strings.ContainsAny(e, "/\\:\x00") {
			t.Errorf("escape(%q) = %q", name, e)
		}
	})
}

func FuzzReadRecords(f *testing.F) {
	f.Add(appendRecord(nil, sessionStart(epoch, 1)))
	f.Fuzz(func(t *testing.T, data []byte) {
		var again []byte
		valid, err := readRecords(bytes.NewReader(data), int64(len(data)), func(e event) { again = appendRecord(again, e) })
		if err != nil || !bytes.Equal(again, data[:valid]) {
			t.Errorf("%d valid bytes, %d written again: %v", valid, len(again), err)
		}
	})
}
