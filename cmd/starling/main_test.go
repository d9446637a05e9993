package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testscript.Main(suite{m}, commands)
}

// suite runs the tests, but not the commands that they start.
type suite struct{ *testing.M }

// Run catches the signals that nohup or a shell's & made the process ignore. Commands would inherit that, and tests
// send them these signals.
func (s suite) Run() int {
	for _, one := range []os.Signal{os.Interrupt, syscall.SIGHUP} {
		if signal.Ignored(one) {
			signal.Notify(make(chan os.Signal, 1), one)
		}
	}
	testkit.Overlap(3) // one for Python, which runs from start to end
	return s.M.Run()
}

// commands are the programs that tests can run.
var commands = map[string]func(){"starling": mainAsTyped, "loop": loop}

// firstWord is os.Args[0] before testscript removes its folder.
var firstWord = os.Args[0]

func mainAsTyped() {
	os.Args[0] = firstWord
	main()
}

// slowScripts are skipped under -short.
var slowScripts = []string{"demo", "estimate", "exec", "real", "report", "shipped", "testnet", "topology_names"}

// TestScripts runs testdata/*.txtar: what people type, and what is printed.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata", UpdateScripts: *update, RequireExplicitExec: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": exits},
		Setup: func(env *testscript.Env) error {
			if testing.Short() && slices.Contains(slowScripts, strings.TrimPrefix(filepath.Base(env.WorkDir), "script-")) {
				env.T().Skip("too slow for -short")
			}
			env.Setenv("NO_COLOR", "1")
			return nil
		},
	})
}

// exits runs a command that must end with an exit code: exits 2 starling testnet run bad.yaml.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND [ARGUMENT...]")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	code := 0
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		ended, ok := err.(*exec.ExitError)
		if !ok {
			ts.Fatalf("%v", err)
		}
		code = ended.ExitCode()
	}
	if code != want {
		ts.Fatalf("exit code %d, want %d", code, want)
	}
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

func TestOneOfManyWritesANewFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "agent.yaml")
	const many = 16
	errs := make(chan error, many)
	for i := range many {
		go func() { errs <- writeNew(name, strconv.Itoa(i)) }()
	}
	wrote := 0
	for range many {
		if err := <-errs; err == nil {
			wrote++
		} else if !strings.Contains(err.Error(), "agent.yaml exists") {
			t.Error(err)
		}
	}
	if wrote != 1 {
		t.Errorf("%d wrote it", wrote)
	}
}

func TestInterruptedRunExitsWith130(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "long.yaml")
	text := strings.ReplaceAll(testnetTemplate, "time: 20s", "time: 10h")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd, _ := start(t, "NAME", "testnet", "run", name)
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exitInterrupted {
		t.Errorf("got %v", err)
	}
}

func TestInterruptedAgentLeavesInGoodOrder(t *testing.T) {
	t.Parallel()
	t.Run("interrupt", func(t *testing.T) { leavesInGoodOrder(t, os.Interrupt) })
	t.Run("its terminal is closed", func(t *testing.T) { leavesInGoodOrder(t, syscall.SIGHUP) })
}

func leavesInGoodOrder(t *testing.T, sent os.Signal) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "a.yaml")
	in := agentInit{file: name}
	if err := os.WriteFile(name, []byte(in.text("run", "a")), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd, out := start(t, "recipe", "up", "-f", name, "--json",
		"--http", "", "--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false")
	for range 2 { // a terminal and a program around this one may each send theirs
		if err := cmd.Process.Signal(sent); err != nil {
			t.Fatal(err)
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	var result struct{ Reason string }
	if err := json.Unmarshal(out.Bytes(), &result); err != nil || result.Reason != "stopped" {
		t.Errorf("got %s, %v", out, err)
	}
}

func TestStatusOfAnAgentThatRuns(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	folder := t.TempDir()
	name, secret := filepath.Join(folder, "a.yaml"), filepath.Join(folder, "secret")
	in := agentInit{file: name}
	text := strings.Replace(in.text("lab", "a"), "observe:", "observe:\n  password_file: secret", 1)
	if err := errors.Join(os.WriteFile(name, []byte(text), 0o600), os.WriteFile(secret, []byte("s3"), 0o600)); err != nil {
		t.Fatal(err)
	}
	_, _, lines := launch(t, "up", "-f", name, "--listen", "/ip4/127.0.0.1/tcp/0", "--set", "network.discovery.mdns=false")
	await(t, lines, "status ")
	url := strings.Fields(lines.Text())[1]
	await(t, lines, "eval ")
	status := func(args ...string) (string, string, int) {
		var out, errs bytes.Buffer
		code := run(append([]string{"status"}, args...), nil, &out, &errs)
		return out.String(), errs.String(), code
	}
	out, errs, code := status(url, "-f", name)
	for _, want := range []string{
		"run        lab   recipe auto", "progress   step ", "training   local step ", "   accuracy 0.", "(this agent)",
	} {
		if !strings.Contains(out, want) || code != exitOK {
			t.Errorf("exit code %d, %s%s\nwant %q", code, out, errs, want)
		}
	}
	if out, _, _ := status(url, "-f", name, "--json"); !strings.HasPrefix(out, `{"v":1,"run":"lab"`) {
		t.Errorf("as JSON: %s", out)
	}
	var report bytes.Buffer
	code = run([]string{"doctor", url, "-f", name}, nil, &report, &report)
	if text := report.String(); code != exitOK || !strings.Contains(text, "\nreachable  at its own addresses") {
		t.Errorf("doctor: exit code %d, %s", code, text)
	}
	if _, errs, code := status(url); !strings.Contains(errs, "requires a password") || code != exitFailed {
		t.Errorf("without the password: exit code %d, %s", code, errs)
	}
	if out, errs, code := status("-f", name); !strings.Contains(out, "(this agent)") || code != exitOK {
		t.Errorf("at port 0: exit code %d, %s", code, errs)
	}
}
