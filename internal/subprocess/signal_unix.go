//go:build unix

package subprocess

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// Signal is a request to a child process.
type Signal = syscall.Signal

// The signals that a Child accepts.
const (
	NoSignal  Signal = 0
	Terminate        = syscall.SIGTERM // request an orderly exit
	Kill             = syscall.SIGKILL // end at once
	Stop             = syscall.SIGSTOP
	Continue         = syscall.SIGCONT
)

// UserSignals delivers the user-defined signals that this process receives, until stop is called.
func UserSignals() (signals <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGUSR1, syscall.SIGUSR2)
	return c, func() { signal.Stop(c) }
}

// Terminated reports whether an error of exec.Cmd.Wait means that SIGTERM ended the child, or the program that it ran
// as a shell.
func Terminated(err error) bool { return endedBy(err, Terminate) }

// Killed is Terminated for SIGKILL.
func Killed(err error) bool { return endedBy(err, Kill) }

func endedBy(err error, sig Signal) bool {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == sig || exit.ExitCode() == 128+int(sig)
}

// End sends a signal that ends a child, and continues the child so that it acts on it even if it was stopped.
func End(child *exec.Cmd, sig Signal) error {
	err := send(child, sig)
	_ = send(child, Continue) // macOS refuses a signal to a group that has just ended
	return err
}

// send sends a signal to the process group of a child. It does nothing if the child has ended.
func send(child *exec.Cmd, sig Signal) error {
	err := syscall.Kill(-child.Process.Pid, sig)
	if errors.Is(err, syscall.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("signal %s: %w", sig, err)
	}
	return nil
}
