package subprocess

import (
	"errors"
	"os"
	"os/exec"
	"time"
)

// Options describe how a Child ends and where its last output is. The zero value is valid.
type Options struct {
	// OnParentExit is the signal that Linux sends to the child when this process ends.
	OnParentExit Signal
	// Grace, if positive, starts a guard. When this process ends for any reason, the guard sends SIGTERM to the child's
	// process group, and SIGKILL after Grace.
	Grace time.Duration
	// KillRemaining kills the descendants that outlast the child, before Done is closed.
	KillRemaining bool

	// Log is the file that Tail reads. The caller directs the child's output to it.
	Log string
	// KeepStderr makes Tail return the end of the child's standard error instead. The command's Stderr, which must not
	// be nil, still receives all of it.
	KeepStderr bool

	// BeforeWait, if not nil, is called by Start while the child's process group is certain to exist: a child that has
	// exited remains in its group until it is awaited. It must not wait for Done.
	BeforeWait func(*Child)
}

// Child is a process with a process group of its own. It is never restarted: that policy belongs to the caller. Its
// methods are safe for concurrent use.
type Child struct {
	// Start sets these fields, and they do not change afterwards.
	cmd      *exec.Cmd // has been started; only wait calls its Wait
	options  Options
	stderr   *tailWriter // nil unless options.KeepStderr
	guard    *guard      // nil without options.Grace, or if it has not started
	guardErr error

	done chan struct{} // closed by wait
	err  error         // written before done is closed, and read only afterwards, like cmd.ProcessState
}

// Start starts a command and awaits it in the background. It replaces cmd.SysProcAttr, and returns the error of
// cmd.Start unchanged. With Options.Grace and without Options.KillRemaining, the caller must call Release.
func Start(cmd *exec.Cmd, options Options) (*Child, error) {
	c := &Child{cmd: cmd, options: options, done: make(chan struct{})}
	if options.KeepStderr {
		c.stderr = &tailWriter{next: cmd.Stderr}
		cmd.Stderr = c.stderr
	}
	SetGroup(cmd, options.OnParentExit)
	if options.Grace > 0 { // first, or the child would run unguarded while the shell starts
		c.guard, c.guardErr = startGuard(cmd, options.Grace)
	}
	if err := cmd.Start(); err != nil {
		c.guard.cancel()
		return nil, err
	}
	if err := c.guard.assign(c.Pid()); err != nil {
		c.guardErr = err
	}
	if options.BeforeWait != nil {
		options.BeforeWait(c)
	}
	go c.wait()
	return c, nil
}

func (c *Child) wait() {
	defer close(c.done)
	err := c.cmd.Wait()
	onlyOutputOpen := errors.Is(err, exec.ErrWaitDelay) // the child succeeded, and a descendant holds its output
	if !onlyOutputOpen {
		c.err = err
	}
	if c.options.KillRemaining {
		_ = c.SignalTree(Kill) // usually none remain
		c.guard.cancel()
	}
}

// GuardErr returns the reason why the guard did not start, or nil. The child runs in either case.
func (c *Child) GuardErr() error { return c.guardErr }

// Release lets the guard terminate what remains of the child's process group, as if this process had ended, and waits
// briefly for that. It does nothing without a guard, or with Options.KillRemaining.
func (c *Child) Release() {
	if !c.options.KillRemaining {
		c.guard.release()
	}
}

// Pid returns the ID of the process and of its group.
func (c *Child) Pid() int { return c.cmd.Process.Pid }

// Done returns a channel that is closed once the child has exited.
func (c *Child) Done() <-chan struct{} { return c.done }

// Exited reports whether Done is closed.
func (c *Child) Exited() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// Wait waits for the child to exit, and returns the error of exec.Cmd.Wait. Output that a descendant keeps open beyond
// exec.Cmd.WaitDelay is no error.
func (c *Child) Wait() error {
	<-c.done
	return c.err
}

// ExitCode waits for the child to exit, and returns its exit code, or -1 if a signal ended it.
func (c *Child) ExitCode() int {
	<-c.done
	return c.cmd.ProcessState.ExitCode()
}

// Signal sends a signal to the child's process group. A group that has ended is no error.
func (c *Child) Signal(sig Signal) error { return send(c.cmd, sig) }

// SignalTree is Signal. On Linux it also reaches the descendants that have left the child's process group, as the
// workers of torchrun do.
func (c *Child) SignalTree(sig Signal) error { return sendTree(c.cmd, sig) }

// End is Signal for a signal that ends the child. The child acts on it even if it was stopped.
func (c *Child) End(sig Signal) error { return End(c.cmd, sig) }

// Forward sends a signal that this process has received to the child alone, and not to its group.
func (c *Child) Forward(sig os.Signal) error { return c.cmd.Process.Signal(sig) }

// Tail returns the last few kilobytes of the output that the options name.
func (c *Child) Tail() (string, error) {
	if c.options.KeepStderr {
		return c.stderr.String(), nil
	}
	return ReadTail(c.options.Log)
}
