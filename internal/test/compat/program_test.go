package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-ml/starling/internal/test/testkit"
)

const (
	root    = "../../.."
	timeout = 5 * time.Minute // of one command
)

// Folders of testdata.
const (
	first  = "cc5144126e91"
	second = "9adf36b573a1"
	third  = "cc14d165ea3b"
	fourth = "f0e121ae99b2"
	fifth  = "bf65db69cc8b"
)

// programDir is the folder of the binary under test.
var programDir string

func TestMain(m *testing.M) {
	var err error
	if programDir, err = os.MkdirTemp("", "compat"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(programDir)
	testkit.Overlap(8) // a resumed agent is idle for seconds while it looks for its former neighbours
	m.Run()
}

var (
	trackSources = sync.OnceValue(testkit.TrackSources)
	build        = sync.OnceValues(func() (string, error) { return testkit.BuildStarling(programDir) })
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func command(t *testing.T, dir, name string, args ...string) *exec.Cmd {
	t.Helper()
	testkit.Slow(t)
	check(t, trackSources())
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	return cmd
}

// starling prepares a command of the binary under test.
func starling(t *testing.T, dir string, args ...string) *exec.Cmd {
	t.Helper()
	testkit.Slow(t)
	program, err := build()
	check(t, err)
	return command(t, dir, program, args...)
}

// agent prepares "up" or "exec" with all traffic on loopback.
func agent(t *testing.T, dir, verb string, args ...string) *exec.Cmd {
	t.Helper()
	return starling(t, dir, append([]string{
		verb, "--set=network.listen=[/ip4/127.0.0.1/tcp/0]", "--set=network.discovery.mdns=false",
	}, args...)...)
}

// run runs a command that must succeed.
func run(t *testing.T, cmd *exec.Cmd) (stdout, stderr string) {
	t.Helper()
	var out, log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &log
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, &out, &log)
	}
	return out.String(), log.String()
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, _ := run(t, cmd)
	return out
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	check(t, json.Unmarshal([]byte(text), &value))
	return value
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(content)
}

// recorded returns a list of the first release, followed by what the later releases added to it.
func recorded(t *testing.T, name string) string {
	t.Helper()
	var all strings.Builder
	for _, release := range []string{first, second, third, fourth, fifth} {
		all.WriteString(read(t, "testdata", release, name))
	}
	return all.String()
}

func lines(text string) []string { return strings.Split(strings.TrimSpace(text), "\n") }

// pythonEnv returns the environment in which Python imports the package under test.
func pythonEnv(t *testing.T) []string {
	t.Helper()
	dir, err := filepath.Abs(root + "/python")
	check(t, err)
	return append(os.Environ(), "OMP_NUM_THREADS=1", "PYTHONPATH="+dir)
}
