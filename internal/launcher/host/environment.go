package host

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Script is the command that a peer trains with.
type Script struct {
	Command []string `json:"command"`
	Env     []string `json:"env,omitempty"`  // NAME=VALUE
	Slow    float64  `json:"slow,omitempty"` // the factor on the duration of its steps
	Index   int      `json:"index"`          // of this peer among the run's peers on its host
	Of      int      `json:"of"`
}

// environment is a list of NAME=VALUE, in which a later entry overrides an earlier one.
type environment []string

func (e environment) get(name string) string {
	for _, pair := range slices.Backward(e) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

func (e *environment) set(name, value string) { *e = append(*e, name+"="+value) }

func (e *environment) prepend(name, dir string) {
	if rest := e.get(name); rest != "" {
		dir += string(os.PathListSeparator) + rest
	}
	e.set(name, dir)
}

// inherited returns the variables of this process, without those that an agent would read as settings.
func inherited() environment {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "STARLING_") })
}

// environment returns the inherited variables, followed by those for the script, and the GPU that it has assigned.
func (s *server) environment(ctx context.Context, script Script) (env environment, gpu string, err error) {
	env = inherited()
	env.set("PATH", env.get("PATH")) // a later start may come from a shell without the user's Python environment
	env.set("PYTHONUNBUFFERED", "1")
	env.set("PWD", s.workDir())
	env = append(env, script.Env...)
	if venv := s.place.Venv; venv != "" {
		if _, err := os.Stat(filepath.Join(venv, "bin")); err != nil {
			return nil, "", fmt.Errorf("%s is not a Python environment: create it there, or correct --venv", venv)
		}
		env.prepend("PATH", filepath.Join(venv, "bin"))
	}
	dir, err := s.installPackage()
	if err != nil {
		return nil, "", err
	}
	if relative, err := filepath.Rel(s.workDir(), dir); err == nil && strings.ContainsRune(dir, os.PathListSeparator) {
		dir = relative // PYTHONPATH has no way to quote a colon
	}
	env.prepend("PYTHONPATH", dir)
	if script.Slow > 1 {
		env.set(SlowVariable, strconv.FormatFloat(script.Slow, 'g', -1, 64))
	}
	if script.Of < 2 {
		return env, "", nil
	}
	if env.get("OMP_NUM_THREADS") == "" { // each peer would start a thread for every core
		env.set("OMP_NUM_THREADS", strconv.Itoa(max(1, runtime.GOMAXPROCS(0)/script.Of)))
	}
	if gpus := listGPUs(ctx, env); len(gpus) > 1 {
		gpu = gpus[script.Index%len(gpus)]
		env.set(gpuVariable, gpu)
	}
	return env, gpu, nil
}

// SlowVariable makes the Python package stretch each step by a factor.
const SlowVariable = "STARLING_SLOWDOWN"

const gpuVariable = "CUDA_VISIBLE_DEVICES"

// listGPUs returns the GPUs that the user may use, as values of gpuVariable.
func listGPUs(ctx context.Context, env environment) []string {
	if slices.ContainsFunc(env, func(pair string) bool { return strings.HasPrefix(pair, gpuVariable+"=") }) {
		return strings.Split(env.get(gpuVariable), ",")
	}
	program, found := env.find("nvidia-smi", "")
	if !found {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, "--query-gpu=index", "--format=csv,noheader").Output()
	if err != nil {
		return nil
	}
	return strings.Fields(string(out))
}

// find returns the program that a name means with this PATH, in the working directory dir.
func (e environment) find(name, dir string) (path string, found bool) {
	folders := filepath.SplitList(e.get("PATH"))
	if strings.Contains(name, "/") {
		folders = []string{""}
	}
	for _, folder := range folders {
		if path = filepath.Join(folder, name); !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if _, err := exec.LookPath(path); err == nil {
			return path, true
		}
	}
	return "", false
}
