//go:build !unix

package subprocess

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// Signal is a request to a child process.
type Signal string

// The signals that a Child accepts.
const (
	NoSignal  Signal = ""
	Terminate Signal = "terminate"
	Kill      Signal = "kill"
	Stop      Signal = "pause"
	Continue  Signal = "resume"
)

// SetGroup does nothing here.
func SetGroup(*exec.Cmd, Signal) {}

// guard has no task here: a child outlives this process if that is killed.
type guard struct{}

func startGuard(*exec.Cmd, time.Duration) (*guard, error) { return &guard{}, nil }

func (*guard) assign(int) error { return nil }
func (*guard) release()         {}
func (*guard) cancel()          {}

// Relay returns out itself here: a child fails to write if that is closed.
func Relay(out *os.File) (file *os.File, end func()) { return out, func() {} }

// Terminal has no task here: a child can use the console at any time.
type Terminal struct{}

// ShareTerminal returns nil here.
func ShareTerminal(*Child, func()) (*Terminal, error) { return nil, nil } //nolint:nilnil // nothing to share

// InBackground reports false here.
func InBackground() bool { return false }

// Reclaim does nothing here.
func (*Terminal) Reclaim() {}

// Lent returns zero here.
func (*Terminal) Lent() time.Time { return time.Time{} }

// Close reports false here.
func (*Terminal) Close() (interrupted bool) { return false }

// UserSignals delivers nothing, because this system has no such signals.
func UserSignals() (signals <-chan os.Signal, stop func()) { return nil, func() {} }

// Terminated reports false: this system has no SIGTERM.
func Terminated(error) bool { return false }

// Killed reports false: this system has no SIGKILL.
func Killed(error) bool { return false }

// End kills a child.
func End(child *exec.Cmd, sig Signal) error { return send(child, sig) }

// send kills a child. This system can neither request an orderly exit nor pause a process.
func send(child *exec.Cmd, sig Signal) error {
	if sig == Stop || sig == Continue {
		return fmt.Errorf("%s: this system cannot pause or resume a process", sig)
	}
	err := child.Process.Kill()
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
