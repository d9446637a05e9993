//go:build unix

package subprocess

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// reportSignals is a shell script that prints the name of each signal that a terminal sends to its process group,
// until its input ends. It blocks in wait, because shells differ in whether a trap interrupts read.
const reportSignals = `trap '' HUP INT QUIT TERM TSTP TTIN TTOU
exec 3<&0
cat <&3 >/dev/null &
for name in HUP INT QUIT TSTP TTIN TTOU; do
	trap "echo SIG$name" "$name"
done
echo ready
while kill -s 0 $!; do
	wait $!
done`

const (
	// foregroundPoll is how often a process in the background checks for the foreground. No signal announces it.
	foregroundPoll = 100 * time.Millisecond
	// monitorTimeout bounds the waits for the monitor to start and to end.
	monitorTimeout = 5 * time.Second
)

// Terminal shares the controlling terminal with a Child. All methods accept nil.
//
// The system stops a background process group that reads or configures its terminal. A monitor in the child's group
// reports that, and Terminal makes the group the foreground and continues it. Until Reclaim, Ctrl-C and Ctrl-Z reach
// the child, and are passed on to the group of this process. A child that does not use the terminal never gets it.
type Terminal struct {
	tty         *os.File
	child       *Child
	monitor     *exec.Cmd
	input       io.Closer     // of the monitor
	done        chan struct{} // closed when its last report has been handled
	interrupted atomic.Bool

	mu       sync.Mutex
	settings *term.State // as they were when the child first got the terminal; nil before
	lent     time.Time   // when the child got the terminal; zero after Reclaim
}

// ShareTerminal lets a child use the terminal. Call it from Options.BeforeWait, and call Close once the child has
// ended. It returns nil if this process has no terminal. blocked is called when the child has to wait because this
// process is in the background.
func ShareTerminal(child *Child, blocked func()) (*Terminal, error) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, nil //nolint:nilnil,nilerr // there is nothing to share
	}
	t := &Terminal{tty: tty, child: child, done: make(chan struct{})}
	// A read would stop the monitor too, until that has set its traps. A child that has already been stopped by one
	// repeats it when it continues.
	_ = child.Signal(Stop) // if this fails, so does the monitor
	reports, err := t.startMonitor()
	_ = child.Signal(Continue)
	if err != nil {
		return nil, errors.Join(err, tty.Close())
	}
	go t.serve(reports, blocked)
	return t, nil
}

// startMonitor returns the signals that the child's group gets from now on.
func (t *Terminal) startMonitor() (<-chan syscall.Signal, error) {
	t.monitor = exec.Command("sh", "-c", reportSignals, "starling-terminal")
	t.monitor.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: t.child.Pid()}
	output, err := t.monitor.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if t.input, err = t.monitor.StdinPipe(); err != nil {
		return nil, errors.Join(err, output.Close())
	}
	if err := t.monitor.Start(); err != nil {
		return nil, err
	}
	defer time.AfterFunc(monitorTimeout, func() { _ = t.monitor.Process.Kill() }).Stop()
	lines := bufio.NewScanner(output)
	lines.Scan() // ready
	reports := make(chan syscall.Signal)
	go func() {
		defer close(reports)
		for lines.Scan() {
			reports <- unix.SignalNum(lines.Text())
		}
	}()
	return reports, nil
}

// serve handles the monitor's reports until it ends.
func (t *Terminal) serve(reports <-chan syscall.Signal, blocked func()) {
	defer close(t.done)
	var retry <-chan time.Time // set while the child waits for the terminal
	for {
		select {
		case sig, ok := <-reports:
			switch {
			case !ok:
				return
			case sig != syscall.SIGTTIN && sig != syscall.SIGTTOU:
				t.passOn(sig)
			case retry == nil && !t.lend():
				blocked()
				retry = time.After(foregroundPoll)
			}
		case <-retry:
			if retry = nil; !t.lend() {
				retry = time.After(foregroundPoll)
			}
		}
	}
}

// lend continues the child in the foreground. It reports false if another job has the terminal.
func (t *Terminal) lend() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	fd, group := int(t.tty.Fd()), t.child.Pid()
	if t.isBackground(syscall.Getpgrp()) && t.isBackground(group) {
		return false
	}
	if t.settings == nil {
		t.settings, _ = term.GetState(fd) // fails only after a hang-up, which the child's read then reports
	}
	if t.isBackground(group) {
		_ = unix.IoctlSetPointerInt(fd, unix.TIOCSPGRP, group) // fails if the child has ended
	}
	t.lent = time.Now()
	_ = t.child.Signal(Continue) // as above
	return true
}

// isBackground reports whether the terminal is open, and has another foreground than the process group.
func (t *Terminal) isBackground(group int) bool {
	foreground, err := unix.IoctlGetInt(int(t.tty.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground != group
}

// InBackground reports whether a child or another job has the terminal that is this process's standard error.
func InBackground() bool { return (&Terminal{tty: os.Stderr}).isBackground(syscall.Getpgrp()) }

// passOn sends a signal to the group of this process, which would have got it from the terminal but for lend.
func (t *Terminal) passOn(sig syscall.Signal) {
	t.mu.Lock()
	everLent := t.settings != nil
	t.mu.Unlock()
	if !everLent {
		return
	}
	t.Reclaim()
	if sig != syscall.SIGTSTP {
		t.interrupted.Store(true)
	}
	_ = syscall.Kill(0, sig) // a process may always signal itself
	if sig == syscall.SIGTSTP {
		time.Sleep(foregroundPoll)   // this process stops meanwhile, until the shell continues it
		_ = t.child.Signal(Continue) // it may have ended
	}
}

// Reclaim takes the terminal back from the child, which gets it again when it next uses it.
func (t *Terminal) Reclaim() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lent.IsZero() {
		return
	}
	t.lent = time.Time{}
	if t.isBackground(t.child.Pid()) {
		return // a shell has taken it
	}
	// A process in the background must block SIGTTOU to set the foreground. Go does that only between fork and exec.
	shell := exec.Command("sh", "-c", ":")
	shell.SysProcAttr = &syscall.SysProcAttr{Foreground: true, Pgid: syscall.Getpgrp(), Ctty: int(t.tty.Fd())}
	_ = shell.Run() // otherwise the monitor keeps passing signals on
}

// Lent returns when the child got the terminal, or zero if it does not have it.
func (t *Terminal) Lent() time.Time {
	if t == nil {
		return time.Time{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lent
}

// Close takes the terminal back, with the settings that it had before the child used it: a child that is killed at a
// password prompt leaves the echo off. It reports whether a signal that ends a job, as from Ctrl-C, was passed on.
func (t *Terminal) Close() (interrupted bool) {
	if t == nil {
		return false
	}
	_ = t.input.Close() // nothing was written
	kill := time.AfterFunc(monitorTimeout, func() { _ = t.monitor.Process.Kill() })
	<-t.done
	_ = t.monitor.Wait() // its exit status has no meaning
	kill.Stop()
	t.Reclaim()
	if t.settings != nil && !t.isBackground(syscall.Getpgrp()) {
		_ = term.Restore(int(t.tty.Fd()), t.settings) // fails only after a hang-up
	}
	_ = t.tty.Close()
	return t.interrupted.Load()
}
