//go:build !race

package main

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// TestPython runs the tests of python/ with this program; with -short, only those that are not marked slow. PYTHON
// names an interpreter, and then nothing may be skipped; without it, one that has NumPy, PyTorch and pytest is looked
// for. The race detector would see nothing of Python, and makes it wait.
func TestPython(t *testing.T) {
	t.Parallel()
	program := python(t)
	if testing.Short() {
		pytest(t, program, "-m", "not slow")
		return
	}
	// The tests often wait for processes, so three parts of about equal duration run side by side.
	var parts sync.WaitGroup
	var ignored []string
	for _, names := range [][]string{
		{"mesh", "names", "ranks", "selftest", "terminal", "workers"},
		{"endings", "in_place", "joining_buffers", "precision", "processes", "resume", "semantics"},
	} {
		var files []string
		for _, name := range names {
			file := "tests/test_" + name + ".py"
			files, ignored = append(files, file), append(ignored, "--ignore="+file)
		}
		parts.Go(func() { pytest(t, program, files...) })
	}
	parts.Go(func() { pytest(t, program, ignored...) })
	parts.Wait()
}

func pytest(t *testing.T, program string, selection ...string) {
	t.Helper()
	tests := exec.Command(program, append([]string{"-m", "pytest", "-q", "-rs"}, selection...)...)
	tests.Dir = "../../python"
	tests.Env = append(os.Environ(), "OMP_NUM_THREADS=1", "PYTHONDONTWRITEBYTECODE=1")
	out, err := tests.CombinedOutput()
	if err != nil {
		t.Errorf("pytest %s: %v", selection, err)
	}
	if os.Getenv("PYTHON") != "" && strings.Contains(string(out), " skipped") {
		t.Error("PYTHON is set, so no test may be skipped")
	}
	t.Logf("%s", out)
}

func python(t *testing.T) string {
	t.Helper()
	return testkit.Python(t, "numpy", "torch", "pytest")
}
