package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/starling-ml/starling/internal/environ"
	"github.com/starling-ml/starling/internal/subprocess"
)

const (
	scriptFile  = "script.log"          // captures both outputs of a peer's script
	initialFile = "initial.safetensors" // holds the model with which all peers start
)

// script is the process of a peer's training script. The testnet starts it beside the agent instead of through it, so
// that a fault reaches both at once and a failure ends the run instead of restarting the script.
type script struct {
	*subprocess.Child

	log      string
	expected atomic.Bool // its exit was requested
}

// scriptCommands returns, by vertex, the command that starts the script. Callers copy it with startScript.
func (d *deployment) scriptCommands(ctx context.Context) ([]*exec.Cmd, error) {
	s := d.plan.Script
	if len(s.Command) == 0 {
		return nil, errors.New("script.command is empty: write it as in [python3, train.py]")
	}
	dir, err := filepath.Abs(s.Dir)
	if info, missing := os.Stat(dir); err != nil || missing != nil || !info.IsDir() {
		return nil, fmt.Errorf("script.dir: %s is not a folder: name the folder in which the script runs", s.Dir)
	}
	common := environ.ForScript(dir, s.Env)
	program, found := common.Find(s.Command[0], dir)
	if !found {
		return nil, noProgram(s.Command[0], dir)
	}
	if err := common.InstallPackage(filepath.Join(d.private, "python"), dir); err != nil {
		return nil, fmt.Errorf("write the Python package: %w", err)
	}
	var all []*exec.Cmd
	for v := range d.ids {
		env := slices.Clone(common)
		env.Divide(ctx, v, len(d.ids))
		env.Set("STARLING_SOCKET", d.socket(v))
		env.Set("TESTNET_PEER", strconv.Itoa(v))
		env.Set("TESTNET_PEERS", strconv.Itoa(len(d.ids)))
		env.Set("TESTNET_SEED", strconv.FormatUint(d.plan.Seed, 10))
		env.Set("TESTNET_FOLDER", string(d.path(v, "")))
		all = append(all, &exec.Cmd{Path: program, Args: slices.Concat([]string{program}, s.Command[1:]), Dir: dir, Env: env})
	}
	return all, nil
}

// noProgram returns the error for a command whose first word is not a program.
func noProgram(name, dir string) error {
	step := "install it, or give its path from " + dir
	switch {
	case strings.Contains(name, " "):
		step = "list the words of the command, as in [python3, train.py]"
	case strings.HasSuffix(name, ".py"):
		step = "begin the command with python3"
	}
	return fmt.Errorf("script.command: there is no program %q: %s", name, step)
}

// socket returns the path at which a peer's script connects to its agent.
func (d *deployment) socket(vertex int) string {
	return filepath.Join(d.private, strconv.Itoa(vertex)+".sock")
}

// startScript starts a copy of a command, and appends its output to a log.
func startScript(like *exec.Cmd, log string) (*script, error) {
	output, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("open the output file of its script: %w", err)
	}
	defer output.Close() // the script has its own descriptor
	command := &exec.Cmd{Path: like.Path, Args: like.Args, Dir: like.Dir, Env: like.Env, Stdout: output, Stderr: output}
	process, err := subprocess.Start(command, subprocess.Options{Grace: killGrace, KillRemaining: true, Log: log})
	if err != nil {
		return nil, fmt.Errorf("start its script: %w: check script.command", err)
	}
	s := &script{Child: process, log: log}
	if err := s.GuardErr(); err != nil {
		_ = s.kill() // the first error is the cause
		return nil, fmt.Errorf("start the shell that ends its script with this process: %w", err)
	}
	return s, nil
}

// ended reports whether the script has exited. A nil script has not.
func (s *script) ended() bool { return s != nil && s.Exited() }

// signal sends a signal to the script and its descendants. It does nothing on a nil script.
func (s *script) signal(sig subprocess.Signal) error {
	if s == nil || s.ended() {
		return nil
	}
	return s.SignalTree(sig)
}

// dismiss announces that the script's agent is about to end. It does nothing on a nil script.
func (s *script) dismiss() {
	if s != nil {
		s.expected.Store(true)
	}
}

// kill kills the script and its descendants, and waits for it. It does nothing on a nil script.
func (s *script) kill() error {
	if s == nil {
		return nil
	}
	s.dismiss()
	err := s.signal(subprocess.Kill)
	<-s.Done()
	return err
}

// errScript marks the failures after which the folder of the peers is kept, because the message names a log in it.
var errScript = errors.New("its script")

// failure returns an error that says what the script did, with the end of its output and the path of its log.
func (s *script) failure(what string) error {
	output := "it printed nothing"
	if lines := lastLines(s.Child); strings.TrimSpace(lines) != "" {
		output = "its last lines:\n" + lines
	}
	return fmt.Errorf("%w %s; %s\nits log is %s", errScript, what, output, s.log)
}
