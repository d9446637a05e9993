// Package environ prepares the environment in which a training script runs as a peer: its variables, the Python
// package, and its part of a machine that it shares with other peers. starling run and testnets both use it.
package environ

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-ml/starling/python"
)

// List holds variables as NAME=VALUE. A later entry overrides an earlier one.
type List []string

// Get returns the value of a variable, or "".
func (e List) Get(name string) string {
	for _, pair := range slices.Backward(e) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// Has reports whether a variable is set, even to an empty value.
func (e List) Has(name string) bool {
	return slices.ContainsFunc(e, func(pair string) bool { return strings.HasPrefix(pair, name+"=") })
}

// Set sets a variable.
func (e *List) Set(name, value string) { *e = append(*e, name+"="+value) }

// Prepend puts a folder first in a variable that lists folders.
func (e *List) Prepend(name, dir string) {
	if rest := e.Get(name); rest != "" {
		dir += string(os.PathListSeparator) + rest
	}
	e.Set(name, dir)
}

// Inherited returns the variables of this process, without those that an agent would read as settings.
func Inherited() List {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "STARLING_") })
}

// ForScript returns the Inherited variables, followed by those of a script that runs in workDir and then by the given
// ones.
func ForScript(workDir string, given []string) List {
	env := Inherited()
	env.Set("PATH", env.Get("PATH")) // a later start may come from a shell without the user's Python environment
	env.Set("PYTHONUNBUFFERED", "1")
	env.Set("PWD", workDir)
	return append(env, given...)
}

// InstallPackage writes the Python package into dir, and puts that first on the PYTHONPATH of a script that runs in
// workDir. It leaves equal files alone, so that their cached bytecode stays valid.
func (e *List) InstallPackage(dir, workDir string) error {
	if err := writePackage(dir); err != nil {
		return err
	}
	if relative, err := filepath.Rel(workDir, dir); err == nil && strings.ContainsRune(dir, os.PathListSeparator) {
		dir = relative // PYTHONPATH has no way to quote a colon
	}
	e.Prepend("PYTHONPATH", dir)
	return nil
}

// InstallStartup makes Python run the package's sitecustomize. It must directly follow InstallPackage.
func (e *List) InstallStartup() {
	e.Prepend("PYTHONPATH", filepath.Join(filepath.SplitList(e.Get("PYTHONPATH"))[0], "starling", "_startup"))
}

func writePackage(dir string) error {
	return fs.WalkDir(python.Source, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(dir, name)
		if entry.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		source, err := python.Source.ReadFile(name)
		if present, _ := os.ReadFile(target); err != nil || present != nil && slices.Equal(present, source) {
			return err
		}
		return os.WriteFile(target, source, 0o600)
	})
}

// Divide gives the script its part of the cores and GPUs of a machine with the given number of peers. It returns the
// GPU that it has assigned, or "".
func (e *List) Divide(ctx context.Context, index, peers int) (gpu string) {
	if peers < 2 {
		return ""
	}
	e.DivideCores(peers)
	if gpus, _ := e.GPUs(ctx); len(gpus) > 1 { // without them, the script chooses
		gpu = gpus[index%len(gpus)].ID
		e.SetGPU(gpu)
	}
	return gpu
}

// DivideCores keeps the scripts and the agents of several peers from starting a thread for every core.
func (e *List) DivideCores(peers int) {
	for _, name := range []string{"OMP_NUM_THREADS", "GOMAXPROCS"} {
		if peers > 1 && e.Get(name) == "" {
			e.Set(name, strconv.Itoa(max(1, runtime.GOMAXPROCS(0)/peers)))
		}
	}
}

// Find returns the program that a name means with this PATH, in the working directory dir.
func (e List) Find(name, dir string) (path string, found bool) {
	folders := filepath.SplitList(e.Get("PATH"))
	if strings.ContainsAny(name, "/"+string(filepath.Separator)) {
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

// SocketDir creates a private folder for an agent's socket, whose path must be shorter than that of the peer's folder
// may be.
func SocketDir() (string, error) {
	if len(os.TempDir()) > 64 {
		return os.MkdirTemp("/tmp", "starling-")
	}
	return os.MkdirTemp("", "starling-")
}
