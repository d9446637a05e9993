package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	root    = "../.."
	timeout = 5 * time.Minute // of one command
)

// Folders of testdata.
const (
	first  = "cc5144126e91"
	second = "9adf36b573a1"
)

// program is the path of the binary under test.
var program string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "compat")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	program = filepath.Join(dir, "starling.exe")
	m.Run()
}

// trackSources lists the source directories. The cache of go test does not see what a subprocess reads, and would
// otherwise keep a result after the sources change.
var trackSources = sync.OnceValue(func() error {
	return fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", ".venv", "bin", "runs"}, name) {
			return fs.SkipDir
		}
		return err
	})
})

var build = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-o", program, root+"/cmd/starling").CombinedOutput()
})

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func command(t *testing.T, dir, name string, args ...string) *exec.Cmd {
	t.Helper()
	if testing.Short() {
		t.Skip("compiles or starts other programs")
	}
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
	cmd := command(t, dir, program, args...)
	if out, err := build(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return cmd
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

// recorded returns a file of the first release, followed by what the second release added to it.
func recorded(t *testing.T, name string) string {
	t.Helper()
	return read(t, "testdata", first, name) + read(t, "testdata", second, name)
}

func lines(text string) []string { return strings.Split(strings.TrimSpace(text), "\n") }

// python returns an interpreter that has the module, or skips the test. With PYTHON set, it never skips.
func python(t *testing.T, module string) string {
	t.Helper()
	if named := os.Getenv("PYTHON"); named != "" {
		return named
	}
	for _, name := range []string{"python3", "/usr/bin/python3"} {
		if command(t, ".", name, "-c", "import "+module).Run() == nil {
			return name
		}
	}
	t.Skipf("no Python with %s", module)
	return ""
}

// pythonEnv returns the environment in which Python imports the package under test.
func pythonEnv(t *testing.T) []string {
	t.Helper()
	dir, err := filepath.Abs(root + "/python")
	check(t, err)
	return append(os.Environ(), "OMP_NUM_THREADS=1", "PYTHONPATH="+dir)
}
