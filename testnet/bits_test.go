package testnet_test

import (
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

// printHashes asks TestPrintHashes to print.
const printHashes = "STARLING_PRINT_HASHES"

// The same manifest and seed give the same bits on every amd64 processor, with or without fused multiply-add.
func TestBitsDoNotDependOnTheProcessor(t *testing.T) {
	testkit.Numerical(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("compares two levels of amd64")
	}
	own, err := exec.CommandContext(t.Context(), "go", "env", "GOAMD64").Output()
	if err != nil {
		t.Fatal(err)
	}
	other := "v3" // the first level that fuses
	if string(own) >= other {
		other = "v1"
	}
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "-v", "-run=^TestPrintHashes$", ".")
	cmd.Env = append(os.Environ(), "GOAMD64="+other, printHashes+"=1")
	out, err := cmd.CombinedOutput()
	if strings.Contains(string(out), "microarchitecture support") {
		t.Skipf("this processor is older than %s", other)
	}
	if want := hashes(t); err != nil || !strings.Contains(string(out), want) || strings.Count(want, "\n") < 6 {
		t.Errorf("GOAMD64=%s gives %v and\n%s\nwant at least six hashes, equal to\n%s", other, err, out, want)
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
			fmt.Fprintln(&lines, "hash", name, r.Recipe, r.ModelHash, r.Loss)
		}
	}
	return lines.String()
}

func TestPrintHashes(t *testing.T) {
	if os.Getenv(printHashes) == "" {
		t.Skip("for TestBitsDoNotDependOnTheProcessor")
	}
	fmt.Print(hashes(t))
}
