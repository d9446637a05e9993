package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/subprocess"
)

const (
	// selftestGrace is the time in which an interrupted self-test must stop its agents.
	selftestGrace = 10 * time.Second
	// longestTempDir leaves room for a socket's path, which has at most 103 characters, in a temporary folder.
	longestTempDir = 60
)

// selftest holds what the Python package starling._selftest needs to know.
type selftest struct {
	Program string   `json:"program"`
	Version string   `json:"version"`
	Devices []string `json:"devices"`
	Imports []string `json:"imports"`
	Seconds float64  `json:"seconds"`
	JSON    *bool    `json:"json"`
}

// newSelftest returns `starling selftest`.
func newSelftest() *cobra.Command {
	cmd := &cobra.Command{
		Use: "selftest", Short: "check that training works on this machine's devices", Args: arguments(0, 0),
		Long: "Trains two peers on each device that PyTorch finds, on loopback and in a\n" +
			"temporary folder. It checks mixing, resuming and ending against the CPU,\n" +
			"measures the overhead of a step, and prints a report for a bug report.\n" +
			"If a check fails, it keeps the logs and exits with 4.",
		Example: "  starling selftest\n  starling selftest --python .venv/bin/python --device cuda:1",
	}
	s, flags := selftest{JSON: addJSON(cmd)}, cmd.Flags()
	python := flags.String("python", "", "the Python to test (default: python3 or python)")
	limit := flags.Duration("timeout", 5*time.Minute, "time limit for each device")
	flags.StringSliceVar(&s.Devices, "device", []string{}, "devices to test, such as cuda or cuda:1 (default: all)")
	flags.StringSliceVar(&s.Imports, "import", []string{}, "Python modules to import first, to register a backend")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if runtime.GOOS == "windows" {
			return usage("Python has no Unix sockets on Windows: run Starling and PyTorch in WSL")
		}
		if *limit <= 0 {
			return usage("--timeout %s: give a positive duration, such as 10m", *limit)
		}
		s.Version, s.Seconds = version(), limit.Seconds()
		if s.Program, err = os.Executable(); err != nil {
			return err
		}
		return s.inFolder(cmd, *python)
	}
	return cmd
}

// inFolder runs the self-test in a temporary folder, which it keeps after a failure.
func (s selftest) inFolder(cmd *cobra.Command, python string) error {
	if err := cmd.Context().Err(); err != nil { // from here on, an interrupt lets this remove the folder
		return err
	}
	parent := os.TempDir()
	if len(parent) > longestTempDir {
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, "starling-selftest-")
	if err != nil {
		return fmt.Errorf("%w; set TMPDIR to a folder that you can write to", err)
	}
	if python, err = findPython(cmd.Context(), python, dir); err == nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "%-10s %s\n", "using", python)
		err = s.run(cmd, python, dir)
	}
	var ended *exec.ExitError
	switch {
	case cmd.Context().Err() != nil:
		err = cmd.Context().Err()
	case !errors.As(err, &ended):
	case ended.ExitCode() == exitcode.Usage:
		err = exit{code: exitcode.Usage}
	case ended.ExitCode() == exitcode.Expectation:
		return exit{exitcode.Expectation, fmt.Errorf("the self-test failed; its logs are in %s", dir)}
	default:
		return fmt.Errorf("%s: %w; the logs are in %s", python, err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// run runs the Python package. None of its processes outlives this one.
func (s selftest) run(cmd *cobra.Command, python, dir string) error {
	options, err := json.Marshal(s)
	if err != nil {
		return err
	}
	child := pythonCommand(cmd.Context(), python, dir, "-m", selftestPackage, string(options))
	child.Stdout, child.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
	child.Cancel = func() error { return child.Process.Signal(os.Interrupt) }
	child.WaitDelay = selftestGrace
	started, err := subprocess.Start(child, subprocess.Options{Grace: selftestGrace})
	if err != nil {
		return err
	}
	defer started.Release()
	if err := started.GuardErr(); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "the self-test goes on if this process is killed: %v\n", err)
	}
	return started.Wait()
}
