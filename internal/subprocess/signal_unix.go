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

// Deed is the purpose of a signal.
type Deed = syscall.Signal

// Deeds.
const (
	Nothing Deed = 0
	Leave        = syscall.SIGTERM // request an orderly exit
	Die          = syscall.SIGKILL // end at once
	Halt         = syscall.SIGSTOP
	Proceed      = syscall.SIGCONT
)

// Messages delivers the user-defined signals that this process receives, until stop is called.
func Messages() (messages <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGUSR1, syscall.SIGUSR2)
	return c, func() { signal.Stop(c) }
}

// Terminated reports whether an error of exec.Cmd.Wait means that SIGTERM ended the child, or the program that it ran
// as a shell.
func Terminated(err error) bool {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == Leave || exit.ExitCode() == 128+int(Leave)
}

// Signal sends a signal to the process group of a child. It does nothing if the child has ended.
func Signal(child *exec.Cmd, d Deed) error {
	err := syscall.Kill(-child.Process.Pid, d)
	if errors.Is(err, syscall.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("signal %s: %w", d, err)
	}
	return nil
}
