package launcher

// This file finds the programs that the launcher can copy to hosts.

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"github.com/starling-ml/starling/internal/disk"
	"github.com/starling-ml/starling/internal/subprocess"
)

// agents maps a system, such as linux/amd64, to a program on this machine.
type agents map[string]agent

// An agent reads its file once for all hosts, and only if one of them needs that.
type agent struct {
	hash       func() (string, error)
	compressed func() ([]byte, error)
}

// newAgent returns the agent in a file. create writes that file before hash reads it.
func newAgent(file string, create func() error) agent {
	return agent{
		hash: sync.OnceValues(func() (string, error) {
			if err := create(); err != nil {
				return "", err
			}
			return hashFile(file)
		}),
		compressed: sync.OnceValues(func() ([]byte, error) { return compress(file) }),
	}
}

// findAgents returns the agents for Linux, this program, and the given ones, which take precedence. Wheels and archives
// have the first beside this program. A program from go install compiles them from its clone.
func (l *Launcher) findAgents(ctx context.Context, files []string) (agents, error) {
	own, err := os.Executable()
	if err == nil {
		own, err = filepath.EvalSymlinks(own)
	}
	if err != nil {
		return nil, err
	}
	exists := func() error { return nil }
	found := agents{}
	for _, arch := range []string{"amd64", "arm64"} {
		name := "starling-linux-" + arch
		if beside := filepath.Join(filepath.Dir(own), name); disk.Exists(beside) {
			found["linux/"+arch] = newAgent(beside, exists)
		} else if source := sourceDir(); source != "" {
			found["linux/"+arch] = newAgent(l.path(name), func() error { return l.compile(ctx, source, arch, l.path(name)) })
		}
	}
	found[runtime.GOOS+"/"+runtime.GOARCH] = newAgent(own, exists)
	for _, file := range files {
		system, err := systemOf(file)
		if err != nil {
			return nil, fmt.Errorf("--agent: %w: give the program starling from a release's archive", err)
		}
		found[system] = newAgent(file, exists)
	}
	return found, nil
}

// sourceDir returns the folder from which this program was compiled, if the user owns it and has Go.
func sourceDir() string {
	_, file, _, _ := runtime.Caller(0) //nolint:dogsled // only the file matters
	info, missing := os.Stat(file)
	if _, err := exec.LookPath("go"); err != nil || missing != nil || !filepath.IsAbs(file) || !isOwn(info) {
		return ""
	}
	return filepath.Join(file, "..", "..", "..")
}

func (l *Launcher) compile(ctx context.Context, source, arch, file string) error {
	l.Say("compiling", "starling for linux/%s from %s", arch, source)
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags=-s -w", "-o", file)
	cmd.Dir = source
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH="+arch, "CGO_ENABLED=0", "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("compile starling for it: %w: %s: install a wheel, or use --agent", err,
			subprocess.LastLines(string(out), 1))
	}
	return nil
}

func systemOf(file string) (string, error) {
	info, err := buildinfo.ReadFile(file)
	if err != nil {
		return "", err
	}
	if !strings.HasSuffix(info.Path, "/cmd/starling") {
		return "", fmt.Errorf("%s is the program %s", file, info.Path)
	}
	values := map[string]string{}
	for _, s := range info.Settings {
		values[s.Key] = s.Value
	}
	return values["GOOS"] + "/" + values["GOARCH"], nil
}

func hashFile(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return fmt.Sprintf("%.8x", hash.Sum(nil)), err
}

func compress(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var compressed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed) // the level is valid
	_, err = io.Copy(w, file)
	err = errors.Join(err, w.Close())
	return compressed.Bytes(), err
}
