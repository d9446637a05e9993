package testnet_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

var rewriteHashes = flag.Bool("rewrite", false, "record the hashes in "+recordedHashes)

const recordedHashes = "testdata/hashes.txt"

// The same manifest and seed give the same bits on every amd64 machine, and so those that were recorded on one.
func TestBitsAreAsRecorded(t *testing.T) {
	testkit.Numerical(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("simulations repeat only on amd64")
	}
	got := hashes(t)
	if *rewriteHashes {
		if err := os.WriteFile(recordedHashes, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(recordedHashes)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) || strings.Count(got, "\n") < 6 {
		t.Errorf("got\n%s\nwant at least six hashes, equal to\n%s\n"+
			"If a recipe is meant to change, run go test ./testnet -run %s -rewrite", got, want, t.Name())
	}
}

// The bits are the same with and without fused multiply-add, and with and without assembly.
func TestBitsDoNotDependOnTheProcessor(t *testing.T) {
	testkit.Processors(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("compares two levels of amd64")
	}
	for _, build := range []struct{ level, tags string }{
		{"v1", "purego"},
		{"v3", ""}, // the first level that fuses
	} {
		t.Run(build.level, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "-v", "-tags="+build.tags,
				"-run=^TestBitsAreAsRecorded$", ".")
			cmd.Env = append(os.Environ(), "GOAMD64="+build.level)
			out, err := cmd.CombinedOutput()
			if strings.Contains(string(out), "microarchitecture support") {
				t.Skipf("this processor is older than %s", build.level)
			}
			if err != nil || !strings.Contains(string(out), "--- PASS") {
				t.Errorf("%v:\n%s", err, out)
			}
		})
	}
}

// hashes returns a line for each run of two manifests.
func hashes(t *testing.T) string {
	t.Helper()
	var lines strings.Builder
	for _, name := range []string{"stragglers", "exponential-32"} {
		l := open(t, filepath.Join("networks", name+".yaml"), "output.keep=none", "train.stop.time=4s")
		s, _, err := testnet.Job{Manifest: l, Runtimes: virtual}.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range s.Runs {
			fmt.Fprintln(&lines, name, r.Recipe, r.ModelHash, r.Loss)
		}
	}
	return lines.String()
}
