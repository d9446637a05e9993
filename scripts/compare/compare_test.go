package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/testnet"
)

// results are those of a grid in which the baseline needs 2 s where nobody is slow, and 10 s elsewhere, and
// another recipe always takes a share of that.
func results(share, recall float64) []testnet.Result {
	var all []testnet.Result
	for _, s := range append([]scene{{name: "1-of-2"}}, scenes...) {
		for _, recipe := range []string{baseline, "quick"} {
			for seed := range uint64(3) {
				time := 10.0
				if s.even == s.name {
					time = 2
				}
				known := 0.9
				if recipe != baseline {
					time, known = time*share, recall
				}
				time += float64(seed) - 1 // the median is in the middle
				all = append(all, testnet.Result{
					Recipe: recipe, Seed: seed, Sweep: map[string]string{"case": s.name}, TimeToTarget: &time, Time: 24,
					Peers: 8, SentBytes: 8e6, Recall: map[string]float64{class: known}, Tuned: map[string]string{"train.lr": "0.8"},
				})
			}
		}
	}
	return all
}

// scaling returns runs that take 32 s divided by the number of peers.
func scaling() []testnet.Result {
	var all []testnet.Result
	for _, rule := range rateRules {
		for _, peers := range peerCounts {
			all = append(all, testnet.Result{
				Recipe: "auto", Sweep: map[string]string{"case": fmt.Sprintf("%s-%d", rule.name, peers)},
				TimeToTarget: new(32 / float64(peers)),
			})
		}
	}
	return all
}

func TestThePageHasEveryTable(t *testing.T) {
	folder := t.TempDir()
	for name, runs := range map[string][]testnet.Result{
		"shares": results(0.3, 0.9), "speedup": scaling(), "grid": results(0.5, 0.8),
		"mnist": results(0.75, 0.9), "real": results(1, 0.9),
	} {
		text, err := json.Marshal(testnet.Summary{V: 1, Runs: runs})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(folder, name+".json"), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	if err := compare(folder, &out); err != nil {
		t.Fatal(err)
	}
	for _, row := range []string{
		"| `quick` | – | – | 3.0 |", "| 32.0 s | 16.0 s | 8.0 s |", "| `quick` | 0.50 | 2.22 |", "| `quick` | -0.100 |",
		"| `quick` | 1.50 [", "| `quick` | 2.00 [",
	} {
		if !strings.Contains(out.String(), row) {
			t.Errorf("no row has %q", row)
		}
	}
	if svg, err := os.ReadFile(filepath.Join(folder, "speedup.svg")); err != nil || !bytes.Contains(svg, []byte("ideal")) {
		t.Errorf("the plot lacks the ideal: %v", err)
	}
	if strings.Contains(out.String(), "{{") || !strings.Contains(out.String(), "| `quick` | 0.") {
		t.Errorf("a table is missing:\n%s", out.String())
	}
}

func TestMissingAndBrokenSummaries(t *testing.T) {
	folder := t.TempDir()
	if err := compare(folder, &bytes.Buffer{}); err == nil || !strings.Contains(err.Error(), "shares.json") {
		t.Errorf("an empty folder: %v", err)
	}
	for text, want := range map[string]string{"{": "--json", `{"v":1,"partial":true}`: "--resume", `{"v":1}`: "--resume"} {
		if err := os.WriteFile(filepath.Join(folder, "shares.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := compare(folder, &bytes.Buffer{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q in it", text, err, want)
		}
	}
}
