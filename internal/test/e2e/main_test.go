package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// The exit codes of the program.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitExpectation = 4
	exitWorker      = 6
	exitInterrupted = 130
)

// commands are the training scripts that tests find on the PATH. Each is the test binary under another name.
var commands = map[string]func(){"loop": loop}

func TestMain(m *testing.M) {
	testscript.Main(suite{m}, commands)
}

// suite runs the tests, but not the commands that they start.
type suite struct{ *testing.M }

// Run puts the built program first on the PATH, and runs the tests.
func (s suite) Run() int {
	dir, err := os.MkdirTemp("", "e2e")
	if err == nil {
		defer os.RemoveAll(dir)
		err = install(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	catchIgnoredSignals()
	testkit.Overlap(4)
	return s.M.Run()
}

func install(dir string) error {
	if _, err := testkit.BuildStarling(dir); err != nil {
		return err
	}
	return os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// catchIgnoredSignals catches the signals that nohup or a shell's & made the process ignore. Commands would inherit
// that, and tests send them these signals.
func catchIgnoredSignals() {
	for _, one := range []os.Signal{os.Interrupt, syscall.SIGHUP} {
		if signal.Ignored(one) {
			signal.Notify(make(chan os.Signal, 1), one)
		}
	}
}

// TestSlowScripts runs testdata/*.txtar. cmd/starling has the quick scripts.
func TestSlowScripts(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	testscript.Run(t, Scripts("testdata"))
}

// expect runs the program, checks its exit code and messages, and returns its standard output.
func expect(t *testing.T, code int, message string, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.Command("starling", args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), &stdout, &stderr
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(stderr.String(), message) {
		t.Fatalf("starling %s: %v, want exit code %d and %q in\n%s%s", args[0], err, code, message, &stdout, &stderr)
	}
	return stdout.String()
}

// initAgent runs starling init for the run lab in a new folder, and returns the configuration file.
func initAgent(t *testing.T, name string, flags ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	expect(t, exitOK, "", append([]string{"init", "lab", "-f", file, "--port", "0"}, flags...)...)
	return file
}

func content(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// start runs the program and waits for a line on stderr with some words.
func start(t *testing.T, words string, args ...string) (*exec.Cmd, *bytes.Buffer) {
	t.Helper()
	cmd, out, lines := launch(t, args...)
	await(t, lines, words)
	go func() {
		for lines.Scan() { // so that the program does not block
		}
	}()
	return cmd, out
}

// launch runs the program and returns its results and the lines of stderr.
func launch(t *testing.T, args ...string) (*exec.Cmd, *bytes.Buffer, *bufio.Scanner) {
	t.Helper()
	program, err := exec.LookPath("starling") // installed by TestMain
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, args...)
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Dir = t.TempDir()
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill() })
	return cmd, &out, bufio.NewScanner(stderr)
}

// await reads up to a line with some words.
func await(t *testing.T, lines *bufio.Scanner, words string) {
	t.Helper()
	var skipped []string
	for lines.Scan() {
		if strings.Contains(lines.Text(), words) {
			return
		}
		skipped = append(skipped, lines.Text())
	}
	t.Fatalf("starling ended without a line with %q:\n%s", words, strings.Join(skipped, "\n"))
}
