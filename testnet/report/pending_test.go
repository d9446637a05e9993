package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet"
)

// running returns the folder of a job of three seeds of pulse, as it is after some runs are done. The next run is in
// the middle of a line. The summary is that of an earlier start.
func running(t *testing.T, done int) string {
	t.Helper()
	dir := written{recipes: []string{"pulse"}, seeds: 3}.write(t)
	change(t, filepath.Join(dir, "meta.json"), `"verdict":"failed"`, `"verdict":"running","planned":3`)
	text, err := os.ReadFile(filepath.Join(dir, "summary.json"))
	var summary testnet.Summary
	if err := errors.Join(err, json.Unmarshal(text, &summary)); err != nil {
		t.Fatal(err)
	}
	for i, result := range summary.Runs[:done] {
		key := fmt.Sprint(i)
		put(t, filepath.Join(dir, "results", key+".json"), map[string]any{"key": key, "result": result})
	}
	next := filepath.Join(dir, fmt.Sprintf("pulse-%d", done+1))
	change(t, filepath.Join(next, "network.json"), `"length_s":0`, `"length_s":4`)
	putText(t, filepath.Join(next, "events.jsonl"), event("network", 0, "eval", `"on":"mean","eval/loss":3`)+
		event("network", 1.5, "eval", `"on":"mean","eval/loss":1.25`)+`{"v":1,"ts":"20`)
	putText(t, filepath.Join(next, "peers", "0", "events.jsonl"), `{"v":1,"ts":"20`)
	putText(t, filepath.Join(next, "peers", "1", "events.jsonl"), "")
	return dir
}

func TestRunningJob(t *testing.T) {
	t.Parallel()
	for done, axis := range []string{"|0|0.5|1|1.5|", "|0|1|2|3|4|"} { // an unfinished run does not shorten the others
		dir := running(t, done)
		r, err := Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		if r.Runs() != done || r.Pending() != 1 || len(r.Problems())+len(r.Notes()) > 0 {
			t.Errorf("%d runs, %d pending, problems %q, notes %q", r.Runs(), r.Pending(), r.Problems(), r.Notes())
		}
		all := files(t, dir)
		page := all["report.html"]
		progress := fmt.Sprintf("%d of 3 runs done, 1 unfinished, at 1.5 s of 4 s", done)
		for _, want := range []string{"Partial report", progress, "still running or was killed", ">1.25<", "none yet"} {
			if !strings.Contains(page, want) {
				t.Errorf("%d done: the page does not say %q", done, want)
			}
		}
		if strings.Contains(page, "FAILED") || strings.Contains(page, "not reached") {
			t.Errorf("%d done: the page has a verdict", done)
		}
		if got := texts(all["plots/01-net-loss.svg"]); !strings.Contains(got, axis) ||
			!strings.Contains(got, "pulse (unfinished)") {
			t.Errorf("%d done: the plot has %s", done, got)
		}
		if rows := strings.Count(all["report.csv"], "\n"); rows != 1+done {
			t.Errorf("%d done: report.csv has %d lines", done, rows)
		}
	}
}

func TestJobThatHasWrittenNothing(t *testing.T) {
	t.Parallel()
	for verdict, want := range map[string]string{
		"running": "still running", "error: no disk": "ended early (error: no disk)", "ok": "has no summary.json",
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "meta.json"), testnet.Meta{V: 1, Name: "net", Verdict: verdict})
		if page := files(t, dir)["report.html"]; !strings.Contains(page, "0 runs done") || !strings.Contains(page, want) {
			t.Errorf("the page does not say %q", want)
		}
	}
}
