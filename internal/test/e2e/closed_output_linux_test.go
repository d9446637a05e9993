package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
)

// startWithOutput starts the program with one file as its standard output and error, and closes that file here.
func startWithOutput(t *testing.T, out *os.File, args ...string) *exec.Cmd {
	t.Helper()
	defer out.Close()
	cmd := exec.Command("starling", args...) // installed by TestMain
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill() })
	return cmd
}

func openPipe(t *testing.T) (reader, writer *os.File) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	return reader, writer
}

// The reader of the output ends together with the run, as tee does on Ctrl-C. The script then prints more than a pipe
// holds, and saves its work.
func TestAScriptSavesAfterItsOutputIsClosed(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for name, c := range map[string]struct {
		open   func(*testing.T) (reader, writer *os.File)
		signal os.Signal
	}{"pipe": {openPipe, os.Interrupt}, "terminal": {OpenTerminal, syscall.SIGHUP}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, args := scripted(t)
			own := filepath.Join(dir, "own")
			args = append(slices.Insert(args[:len(args)-1], 1, "--set", "worker.restarts=0"),
				"sh", "-ec", `loop 1000000000; seq 50000; seq 50000 >&2; touch "$0"`, own)
			reader, writer := c.open(t)
			agent := startWithOutput(t, writer, args...)
			await(t, bufio.NewScanner(reader), "begins at step 0")
			reader.Close()
			appears(t, filepath.Join(dir, "*", "ckpt-*"))
			if err := agent.Process.Signal(c.signal); err != nil {
				t.Fatal(err)
			}
			if err := agent.Wait(); err != nil {
				t.Errorf("the agent ended with %v", err)
			}
			if _, err := os.Stat(own); err != nil {
				t.Errorf("the script has not saved: %v", err)
			}
		})
	}
}

func TestAnAgentSavesWhileNothingReadsItsOutput(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	reader, writer := openPipe(t)
	defer reader.Close()
	size, err := unix.FcntlInt(writer.Fd(), unix.F_GETPIPE_SZ, 0)
	if err == nil {
		_, err = writer.Write(make([]byte, size))
	}
	if err != nil {
		t.Fatal(err)
	}
	dir, args := scripted(t)
	agent := startWithOutput(t, writer, append([]string{"up"}, args[1:slices.Index(args, "--")]...)...)
	appears(t, filepath.Join(dir, "*", "ckpt-*"))
	if err := agent.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := agent.Wait(); err != nil {
		t.Errorf("the agent ended with %v", err)
	}
}

func TestAScriptSeesTheTerminal(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	screen, terminal := OpenTerminal(t)
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 30, Col: 99}); err != nil {
		t.Fatal(err)
	}
	_, args := scripted(t)
	agent := startWithOutput(t, terminal, append(args[:len(args)-1], "sh", "-c", "stty size <&1; loop 1")...)
	var shown strings.Builder
	_, _ = screen.WriteTo(&shown) // it fails once no process has the terminal open
	if err := agent.Wait(); err != nil || !strings.Contains(shown.String(), "30 99\r\n") {
		t.Errorf("%v after %q", err, &shown)
	}
}

func TestOnlyTrainingOutlastsItsOutput(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	run := func(args ...string) *exec.Cmd {
		reader, writer := openPipe(t)
		reader.Close()
		cmd := startWithOutput(t, writer, args...)
		_ = cmd.Wait() // the caller checks the status
		return cmd
	}
	dir, args := scripted(t)
	args = append([]string{"up", "--json", "--set", "train.stop.steps=16"}, args[1:slices.Index(args, "--")]...)
	status := run(args...).ProcessState
	if found, err := checkpoint.Find(filepath.Join(dir, "a.checkpoints")); !status.Success() || err != nil ||
		found.Manifest.Steps != 16 {
		t.Errorf("up ended with %v and the checkpoint %+v, %v", status, found, err)
	}
	if status := run("recipes").ProcessState; status.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE {
		t.Errorf("recipes ended with %v", status)
	}
}
