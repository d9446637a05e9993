package host

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/internal/environ"
)

// A Script is the command that a peer trains with.
type Script struct {
	Command []string `json:"command"`
	Env     []string `json:"env,omitempty"`  // NAME=VALUE
	Slow    float64  `json:"slow,omitempty"` // the factor on the duration of its steps
	Index   int      `json:"index"`          // of this peer among the run's peers on its host
	Of      int      `json:"of"`
	Attach  bool     `json:"attach,omitempty"` // trainers attach by themselves
}

// environment returns the inherited variables, followed by those for the script, and the GPU that it has assigned.
func (s *server) environment(ctx context.Context, script Script) (env environ.List, gpu string, err error) {
	env = environ.ForScript(s.workDir(), script.Env)
	if venv := s.place.Venv; venv != "" {
		if _, err := os.Stat(filepath.Join(venv, "bin")); err != nil {
			return nil, "", fmt.Errorf("%s is not a Python environment: create it there, or correct --venv", venv)
		}
		env.Prepend("PATH", filepath.Join(venv, "bin"))
	}
	dir := filepath.Join(s.place.Dir, "python")
	if err := s.create(dir); err != nil {
		return nil, "", err
	}
	if err := env.InstallPackage(dir, s.workDir()); err != nil {
		return nil, "", err
	}
	if script.Attach {
		env.InstallStartup()
		env.Set(AttachVariable, strings.Join(script.Command, " "))
	}
	if s.place.Folder == "" {
		env.Set(CopyVariable, s.workDir())
	}
	if script.Slow > 1 {
		env.Set(SlowVariable, strconv.FormatFloat(script.Slow, 'g', -1, 64))
	}
	gpu = env.Divide(ctx, script.Index, script.Of)
	return env, gpu, nil
}

const (
	// AttachVariable makes trainers attach. It holds the command, whose files the Python package searches for edits.
	AttachVariable = "STARLING_ATTACH"
	// CopyVariable names a folder to which no other peer writes.
	CopyVariable = "STARLING_COPY"
)

// SlowVariable makes the Python package stretch each step by a factor.
const SlowVariable = "STARLING_SLOWDOWN"
