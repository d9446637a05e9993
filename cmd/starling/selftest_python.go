package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/build"
)

const (
	selftestPackage = "starling._selftest"
	// lacking is a Python program that prints the first missing requirement, or "nothing". It imports no PyTorch,
	// which takes seconds.
	lacking = `import sys
if sys.version_info < (3, 9): print("version"); sys.exit()
from importlib.util import find_spec
print(next((m for m in ("torch", "numpy", "starling", "` + selftestPackage + `") if not find_spec(m)), "nothing"))`
)

// findPython returns the named Python, or else the first on the PATH, if it can run the self-test in dir.
func findPython(ctx context.Context, named, dir string) (string, error) {
	names := []string{"python3", "python"}
	if named != "" {
		names = []string{named}
	}
	var faults []string
	for _, name := range names {
		path, err := exec.LookPath(name)
		if err == nil {
			path, err = filepath.Abs(path)
		}
		if err != nil {
			continue
		}
		fault := pythonFault(ctx, path, dir)
		if fault == "" {
			return path, nil
		}
		faults = append(faults, path+" "+fault)
	}
	if faults == nil {
		faults = []string{"found no program " + strings.Join(names, " or ") + ": install Python and PyTorch"}
	}
	return "", usage("%s\nto test another Python, activate its environment or name it with --python",
		strings.Join(faults, "\n"))
}

// pythonFault returns why a Python cannot run the self-test and what to do, or nothing.
func pythonFault(ctx context.Context, python, dir string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	probe := pythonCommand(ctx, python, dir, "-c", lacking)
	probe.WaitDelay = time.Second
	out, err := probe.CombinedOutput()
	last := strings.TrimSpace(string(out))
	last = last[strings.LastIndex(last, "\n")+1:]
	install := python + " -m pip install "
	switch last {
	case "nothing":
		return ""
	case "version":
		return "is too old: install Python 3.9 or later"
	case "torch":
		return "has no PyTorch: install the build for your device from https://pytorch.org"
	case "numpy", "starling":
		return "lacks the package " + last + ": " + install + build.Requirement
	case selftestPackage:
		return "has a package starling without the self-test: " + python + " -m pip uninstall starling-ml, then " +
			install + "--force-reinstall --no-deps " + build.Requirement
	}
	if err != nil {
		last = strings.TrimSuffix(fmt.Sprintf("%v: %s", err, last), ": ")
	}
	return fmt.Sprintf("does not work as a Python (%s)", cmp.Or(last, "it prints nothing"))
}

// pythonCommand returns a command that runs in dir, so that no file in the user's folder hides a module. Relative
// entries of PYTHONPATH keep their meaning.
func pythonCommand(ctx context.Context, python, dir string, args ...string) *exec.Cmd {
	paths := filepath.SplitList(os.Getenv("PYTHONPATH"))
	for i, path := range paths {
		if absolute, err := filepath.Abs(path); err == nil {
			paths[i] = absolute
		}
	}
	command := exec.CommandContext(ctx, python, args...) //nolint:gosec // the user's choice
	command.Dir = dir
	command.Env = append(command.Environ(), "PYTHONPATH="+strings.Join(paths, string(filepath.ListSeparator)))
	return command
}
