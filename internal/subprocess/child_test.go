//go:build unix

package subprocess

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts a command whose process group ends with the test.
func start(t *testing.T, cmd *exec.Cmd, options Options) *Child {
	t.Helper()
	c, err := Start(cmd, options)
	check(t, err)
	t.Cleanup(func() {
		_ = c.Signal(Kill) // it has usually ended
		c.Release()
	})
	return c
}

// startReady starts a shell script and waits for its first line. The rest of its output ends when the script and all
// its descendants have exited.
func startReady(t *testing.T, script string, options Options) (c *Child, rest io.Reader) {
	t.Helper()
	out, in, err := os.Pipe()
	check(t, err)
	t.Cleanup(func() { _ = out.Close() })
	check(t, out.SetReadDeadline(time.Now().Add(time.Minute)))
	cmd := exec.Command("sh", "-c", script)
	cmd.Stdout = in
	c = start(t, cmd, options)
	check(t, in.Close())
	lines := bufio.NewReader(out)
	_, err = lines.ReadString('\n')
	check(t, err)
	return c, lines
}

func wantAllExited(t *testing.T, rest io.Reader) {
	t.Helper()
	if _, err := io.ReadAll(rest); err != nil {
		t.Errorf("a descendant still has the output open: %v", err)
	}
}

func TestChildReportsHowItEnded(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]int{"exit 0": 0, "exit 3": 3, "kill -KILL $$": -1} {
		c := start(t, exec.Command("sh", "-c", script), Options{})
		if code, err := c.ExitCode(), c.Wait(); code != want || (err == nil) != (want == 0) || !c.Exited() {
			t.Errorf("%s: code %d, error %v, exited %t; want code %d", script, code, err, c.Exited(), want)
		}
		if err := c.Signal(Kill); err != nil {
			t.Errorf("%s: a signal after the exit: %v", script, err)
		}
	}
}

func TestStartReturnsTheErrorOfTheCommand(t *testing.T) {
	t.Parallel()
	options := Options{BeforeWait: func(*Child) { t.Error("BeforeWait was called") }}
	c, err := Start(exec.Command(filepath.Join(t.TempDir(), "missing")), options)
	if c != nil || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, %v", c, err)
	}
}

func TestSignalReachesTheGroup(t *testing.T) {
	t.Parallel()
	c, rest := startReady(t, "sleep 1000 & echo ready; wait", Options{})
	if c.Exited() {
		t.Error("the child has exited by itself")
	}
	check(t, c.Signal(Kill))
	wantAllExited(t, rest)
}

func TestSignalTreeReachesAnotherSession(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("setsid"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs Linux and setsid")
	}
	c, rest := startReady(t, "setsid sh -c 'echo ready; exec sleep 100' & wait", Options{})
	check(t, c.SignalTree(Kill))
	wantAllExited(t, rest)
}

func TestForwardSparesTheGroup(t *testing.T) {
	t.Parallel()
	const descendant = `trap 'echo spared; exit' TERM; echo ready; while :; do sleep 0.1; done`
	c, rest := startReady(t, "("+descendant+") & wait", Options{})
	check(t, c.Forward(syscall.SIGKILL))
	<-c.Done()
	check(t, c.Signal(Terminate))
	if out, err := io.ReadAll(rest); err != nil || string(out) != "spared\n" {
		t.Errorf("the descendant printed %q, %v", out, err)
	}
}

func TestEndReachesAStoppedChild(t *testing.T) {
	t.Parallel()
	c, rest := startReady(t, "echo ready; exec sleep 1000", Options{})
	check(t, c.Signal(Stop))
	check(t, c.End(Terminate))
	wantAllExited(t, rest)
	if err := c.Wait(); !Terminated(err) {
		t.Errorf("the child ended with %v", err)
	}
}

func TestKillRemaining(t *testing.T) {
	t.Parallel()
	c, rest := startReady(t, "trap '' TERM; sleep 1000 & echo ready", Options{Grace: time.Hour, KillRemaining: true})
	check(t, errors.Join(c.GuardErr(), c.Wait()))
	wantAllExited(t, rest)
	if c.guard.shell.ProcessState == nil {
		t.Error("the guard has outlasted the child")
	}
}

func TestAChildRunsWithoutItsGuard(t *testing.T) {
	cmd := exec.Command("sh", "-c", "exit 3")
	t.Setenv("PATH", t.TempDir()) // the guard finds no shell
	c := start(t, cmd, Options{Grace: time.Second})
	if code := c.ExitCode(); code != 3 || !errors.Is(c.GuardErr(), exec.ErrNotFound) {
		t.Errorf("code %d, guard: %v", code, c.GuardErr())
	}
}

func TestOutputThatADescendantHoldsIsNoError(t *testing.T) {
	t.Parallel()
	cmd := exec.Command("sh", "-c", "sleep 1000 &")
	cmd.Stdout = io.Discard
	cmd.WaitDelay = time.Millisecond
	check(t, start(t, cmd, Options{}).Wait())
}

// The monitor of a Terminal joins the group of a child that may have exited at once.
func TestTheGroupExistsBeforeWait(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("systems differ in whether a process can join a group whose members have exited")
	}
	out, in, err := os.Pipe()
	check(t, err)
	defer out.Close()
	cmd := exec.Command("sh", "-c", ":")
	cmd.Stdout = in
	start(t, cmd, Options{BeforeWait: func(c *Child) {
		check(t, in.Close())
		wantAllExited(t, out)
		member := exec.Command("sh", "-c", ":")
		member.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: c.Pid()}
		check(t, member.Run())
	}})
}

// longOutput prints more than a tail to standard error.
const longOutput = `i=0; while [ $i -lt 2000 ]; do i=$((i + 1)); echo "line $i"; done >&2`

func wantTail(t *testing.T, c *Child) {
	t.Helper()
	check(t, c.Wait())
	tail, err := c.Tail()
	if last := LastLines(tail, 2); err != nil || len(tail) != tailBytes || last != "line 1999\nline 2000" {
		t.Errorf("the tail has %d bytes and ends with %q: %v", len(tail), last, err)
	}
}

func TestTailOfALog(t *testing.T) {
	t.Parallel()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	cmd := exec.Command("sh", "-c", longOutput)
	cmd.Stderr = log
	c := start(t, cmd, Options{Log: log.Name()})
	wantTail(t, c)

	check(t, log.Truncate(6))
	if tail, err := c.Tail(); err != nil || tail != "line 1" {
		t.Errorf("the tail of a short log is %q, %v", tail, err)
	}
	check(t, os.Remove(log.Name()))
	if _, err := c.Tail(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the tail of a missing log: %v", err)
	}
}

// failingWriter keeps what it receives, and reports an error.
type failingWriter struct{ received strings.Builder }

func (w *failingWriter) Write(p []byte) (int, error) {
	w.received.Write(p)
	return 0, io.ErrClosedPipe
}

func TestKeepStderrForwardsAllAndIgnoresErrors(t *testing.T) {
	t.Parallel()
	var stderr failingWriter
	cmd := exec.Command("sh", "-c", longOutput)
	cmd.Stderr = &stderr
	wantTail(t, start(t, cmd, Options{KeepStderr: true}))
	if lines := strings.Count(stderr.received.String(), "\n"); lines != 2000 {
		t.Errorf("%d lines were forwarded", lines)
	}
}

func TestLastLines(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "", " \n": "", "a\n": "a", "a\nb\nc\n\n": "b\nc"} {
		if got := LastLines(text, 2); got != want {
			t.Errorf("LastLines(%q, 2) = %q, want %q", text, got, want)
		}
	}
}
