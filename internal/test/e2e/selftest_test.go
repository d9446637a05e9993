//go:build unix

package e2e

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// selftestWith runs the self-test with a PATH that holds only the given shell scripts. It returns the exit code and the
// output, and checks whether a temporary folder remains. python/tests/test_selftest.py has the runs with PyTorch.
func selftestWith(t *testing.T, programs map[string]string, keeps bool, flags ...string) (int, string) {
	t.Helper()
	bin := t.TempDir()
	temporary, err := os.MkdirTemp("", "") //nolint:usetesting // that of the test is too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(temporary)
	for name, text := range programs {
		// A shell writes the file, because one that this process has open for writing may be busy in a fork.
		const write = `printf '#!/bin/sh\n%s\n' "$1" >"$2" && chmod +x "$2"`
		if out, err := exec.Command("sh", "-c", write, "sh", text, filepath.Join(bin, name)).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	var out bytes.Buffer
	cmd := exec.Command("starling", append([]string{"selftest"}, flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = bin, &out, &out
	cmd.Env = append(cmd.Environ(), "PATH="+bin, "TMPDIR="+temporary, "PYTHONPATH=lib")
	var ended *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &ended) {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(temporary); err != nil || (len(left) > 0) != keeps {
		t.Errorf("the temporary folder holds %v, %v", left, err)
	}
	return cmd.ProcessState.ExitCode(), strings.ReplaceAll(out.String(), bin, "BIN")
}

func TestSelftestSaysWhatIsMissing(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for script, want := range map[string]string{
		"echo version":               "BIN/python3 is too old: install Python 3.9",
		"echo warning; echo torch":   "BIN/python3 has no PyTorch: install",
		"echo starling":              `lacks the package starling: BIN/python3 -m pip install "starling-mesh @ git+`,
		"echo starling._selftest":    "then BIN/python3 -m pip install --force-reinstall",
		"exit":                       "does not work as a Python (it prints nothing)",
		"echo no libpython; exit 99": "does not work as a Python (exit status 99: no libpython)",
	} {
		code, out := selftestWith(t, map[string]string{"python3": script}, false)
		if code != exitUsage || !strings.Contains(out, want) || !strings.Contains(out, "--python") {
			t.Errorf("%s: exit code %d: %s", script, code, out)
		}
	}
	for flag, want := range map[string]string{
		"--json":       "found no program python3 or python: install",
		"--python=./x": "found no program ./x",
		"--timeout=0":  "give a positive duration",
	} {
		if code, out := selftestWith(t, nil, false, flag); code != exitUsage || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d: %s", flag, code, out)
		}
	}
}

func TestSelftestUsesThePythonWithPyTorch(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	const complete = `[ "$1" = -c ] && echo nothing && exit; echo "$PYTHONPATH $3"; exit `
	for ending, want := range map[string]int{"0": exitOK, "2": exitUsage, "4": exitExpectation, "9": exitFailed} {
		keeps := want == exitExpectation || want == exitFailed
		programs := map[string]string{"python3": "echo torch", "python": complete + ending}
		code, out := selftestWith(t, programs, keeps, "--device", "cpu,cuda:1")
		if code != want || strings.Contains(out, "logs are in") != keeps {
			t.Errorf("Python's exit code %s gives %d: %s", ending, code, out)
		}
		for _, part := range []string{"BIN/python\n", "BIN/lib {", `"devices":["cpu","cuda:1"],"imports":[]`} {
			if !strings.Contains(out, part) {
				t.Errorf("no %q in %s", part, out)
			}
		}
	}
}
