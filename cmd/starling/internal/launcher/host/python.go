package host

// This file runs the Python programs that inspect and prepare a host.

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	_ "embed" // those programs
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/subprocess"
)

var (
	//go:embed check.py
	checkSource string
	//go:embed roots.py
	rootsSource string
	//go:embed gpu.py
	gpuSource string
	//go:embed install.py
	installSource string
)

// runStdin runs a program without the working directory in sys.path, where a file could hide a module that it needs.
const runStdin = "import sys; sys.path = [p for p in sys.path if p]; exec(sys.stdin.read())"

// checkTimeout allows for an interpreter on a slow network file system.
const checkTimeout = 2 * time.Minute

// findPython returns the first Python on the PATH, or "".
func findPython(env environ.List) string {
	versioned, _ := env.Find("python3", "")
	plain, _ := env.Find("python", "")
	return cmp.Or(versioned, plain)
}

// python returns the command for a program. words holds the interpreter and the arguments.
func (s *server) python(ctx context.Context, env environ.List, source string, words []string) *exec.Cmd {
	//nolint:gosec // the user's Python
	cmd := exec.CommandContext(ctx, words[0], append([]string{"-c", runStdin}, words[1:]...)...)
	cmd.Dir = s.workDir()
	cmd.Env = env
	cmd.Stdin = strings.NewReader(source)
	return cmd
}

// askPython decodes the last line that a program prints.
func (s *server) askPython(ctx context.Context, env environ.List, source string, words []string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := s.python(ctx, env, source, words)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%w: %s", err, subprocess.LastLines(stderr.String(), 1))
	}
	return json.Unmarshal([]byte(subprocess.LastLines(string(out), 1)), result)
}

// findRoots sets s.roots if the project can be installed, because the host may then have another version of it.
func (s *server) findRoots(ctx context.Context, env environ.List, python string) (notes []string) {
	has := func(name string) bool { return disk.Exists(filepath.Join(s.workDir(), name)) }
	if python == "" || s.place.Folder != "" || !has("pyproject.toml") && !has("setup.py") {
		return nil
	}
	var result struct{ Roots, Notes []string }
	if err := s.askPython(ctx, env, rootsSource, []string{python}, &result); err != nil {
		return []string{fmt.Sprintf("an installed version of the project may run in place of the copy: %v", err)}
	}
	s.roots = append(s.roots, result.Roots...)
	return result.Notes
}

// tryGPU returns a note if PyTorch is installed and cannot compute on a GPU.
func (s *server) tryGPU(ctx context.Context, env environ.List, python string) (notes []string) {
	if python == "" {
		return nil
	}
	if err := s.askPython(ctx, env, gpuSource, []string{python}, &notes); err != nil {
		return []string{fmt.Sprintf("PyTorch cannot use its GPUs: %v", err)}
	}
	return notes
}

// credentials matches the user and the password in a URL.
var credentials = regexp.MustCompile(`://[^/\s]+@`)

func (s *server) install(ctx context.Context, script Script) (none struct{}, err error) {
	env := s.baseEnvironment(script)
	python := cmp.Or(findPython(env), findPython(environ.List{"PATH=" + filepath.Join(s.place.Venv, "bin")}))
	if python == "" {
		return none, noProgram("python3", env)
	}
	cmd := s.python(ctx, env, installSource, []string{python, s.place.Venv})
	subprocess.SetGroup(cmd, subprocess.NoSignal)
	cmd.Cancel = func() error { return subprocess.End(cmd, subprocess.Terminate) }
	out, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err = cmp.Or(err, cmd.Start()); err != nil {
		return none, err
	}
	var last, line string
	for lines := bufio.NewReader(out); err == nil; {
		line, err = lines.ReadString('\n')
		if line = credentials.ReplaceAllString(strings.TrimSpace(line), "://***@"); line != "" {
			last = subprocess.LastLines(last+"\n"+line, 8)
			_ = send(s.out, message{Progress: line}, nil) // the reply fails too
		}
	}
	if cmd.Wait() != nil {
		return none, fmt.Errorf("--install has failed; its last lines:\n%s", last)
	}
	return none, nil
}
