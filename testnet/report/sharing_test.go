package report

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet"
)

func TestReportSaysWhichRunsShared(t *testing.T) {
	dir := t.TempDir()
	summary := testnet.Summary{V: 1}
	add := func(recipe, network string, ratio *float64, why string) {
		summary.Runs = append(summary.Runs, testnet.Result{
			Recipe: recipe, Seed: 1, Sweep: map[string]string{"case": network}, Runtime: "virtual", Peers: 2,
			SharedRatio: ratio, NotShared: why,
		})
	}
	add("dpsgd", "fast", nil, "")
	add("auto", "fast", new(1.0), "")
	add("dpsgd", "slow", nil, "")
	add("auto", "slow", new(0.25), "the <links> are slow")
	put(t, filepath.Join(dir, "meta.json"), testnet.Meta{V: 1, Name: "net", Runtime: "virtual", Verdict: "ok"})
	put(t, filepath.Join(dir, "summary.json"), summary)
	all := files(t, dir)
	for text, want := range map[string]int{
		"(100 % shared)": 1, "(25 % shared)": 1, " shared)": 2, "the &lt;links&gt; are slow": 1,
	} {
		if got := strings.Count(all["report.html"], text); got != want {
			t.Errorf("the page has %q %d times, want %d", text, got, want)
		}
	}
	var column []string
	for line := range strings.Lines(all["report.csv"]) {
		column = append(column, strings.TrimSpace(line[strings.LastIndex(line, ",")+1:]))
	}
	if got, want := strings.Join(column, ","), "shared_ratio,,1,,0.25"; got != want {
		t.Errorf("the last column of report.csv is %s, want %s", got, want)
	}
}
