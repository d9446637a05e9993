//go:build !unix

package subprocess

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// Deed is the purpose of a signal.
type Deed string

// Deeds.
const (
	Nothing Deed = ""
	Leave   Deed = "leave"
	Die     Deed = "die"
	Halt    Deed = "pause"
	Proceed Deed = "resume"
)

// Apart needs nothing here.
func Apart(*exec.Cmd, Deed) {}

// Guard does nothing here: a child outlives this process if that is killed.
func Guard(*exec.Cmd, time.Duration) (release func(), err error) { return func() {}, nil }

// Messages delivers nothing, because this system has no such signals.
func Messages() (messages <-chan os.Signal, stop func()) { return nil, func() {} }

// Terminated reports false: this system has no SIGTERM.
func Terminated(error) bool { return false }

// Signal kills a child. This system can neither request an orderly exit nor pause a process.
func Signal(child *exec.Cmd, d Deed) error {
	if d == Halt || d == Proceed {
		return fmt.Errorf("%s: this system cannot stop a process and let it go on", d)
	}
	err := child.Process.Kill()
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
