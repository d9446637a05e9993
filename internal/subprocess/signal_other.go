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

// The signals that Send accepts.
const (
	NoSignal  Signal = ""
	Terminate Signal = "terminate"
	Kill      Signal = "kill"
	Stop      Signal = "pause"
	Continue  Signal = "resume"
)

// SetGroup does nothing here.
func SetGroup(*exec.Cmd, Signal) {}

// Guard does nothing here: a child outlives this process if that is killed.
func Guard(*exec.Cmd, time.Duration) (release func(), err error) { return func() {}, nil }

// Relay returns out itself here: a child fails to write if that is closed.
func Relay(out *os.File) (file *os.File, end func()) { return out, func() {} }

// UserSignals delivers nothing, because this system has no such signals.
func UserSignals() (signals <-chan os.Signal, stop func()) { return nil, func() {} }

// Terminated reports false: this system has no SIGTERM.
func Terminated(error) bool { return false }

// Send kills a child. This system can neither request an orderly exit nor pause a process.
func Send(child *exec.Cmd, sig Signal) error {
	if sig == Stop || sig == Continue {
		return fmt.Errorf("%s: this system cannot pause or resume a process", sig)
	}
	err := child.Process.Kill()
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
