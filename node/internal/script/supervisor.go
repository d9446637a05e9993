// Package script supervises the process of a training script: it starts it, forwards signals, restarts it with
// backoff, and terminates it at shutdown. Package worker exchanges parameters with it.
package script

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/internal/layers"
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/sequence"
	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/train/remote"
)

// Config configures a Supervisor.
type Config struct {
	config.Worker
	BeforeStart func()         // may be nil
	Gate        *sequence.Gate // may be nil
	// SavedSteps returns the steps in the newest checkpoint of an agent in another process. It is nil otherwise.
	SavedSteps func() int
}

// Supervisor runs a training script and restarts it when it fails.
type Supervisor struct {
	config Config
	socket string
	owner  atomic.Pointer[owner]
	exited chan Exit // receives at most one value for each owner

	handover   sync.Mutex  // orders HandOver and NoRestarts
	handedOver atomic.Bool // the owner is ending, and the script waits for the next one

	trained     atomic.Bool // the script has completed a step, so a restart may succeed
	cannotSkip  atomic.Bool // its loop could not return to the step that it has reached
	progress    progress
	completed   atomic.Bool   // see SetCompleted
	resumeKnown chan struct{} // closed by SetResumed
	resumeOnce  sync.Once
	signals     <-chan os.Signal // forwarded to the script
	restart     chan struct{}    // requests a restart
	ending      chan struct{}    // closed by NoRestarts
	endOnce     sync.Once
	stopping    chan struct{}
	notified    bool            // the script knows that the run is over; set before stopping is closed
	abort       <-chan struct{} // cuts the wait for the script short; set with notified
	done        chan struct{}   // closed once the last process has exited

	terminal    atomic.Pointer[subprocess.Terminal] // of the latest process; nil without a terminal
	interrupted bool                                // Ctrl-C reached that process; owned by run
}

// Exit describes why a script will not be started again.
type Exit struct {
	Reason string
	Err    error
}

// ErrFailed is wrapped by Exit.Err.
var ErrFailed = errors.New("the training script failed")

// NoticeAfter is how long shutdown waits for a script before it tells the user.
const NoticeAfter = time.Second

// ReasonDone is the Exit.Reason of a script that exited successfully.
const ReasonDone = "trainer done"

// ReasonFailed is the Exit.Reason of a script that has failed for good.
const ReasonFailed = "trainer failed"

// Bounds of the exponential backoff between restarts.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// killGrace is the time between SIGTERM and SIGKILL. It exceeds the 30 s that torchrun gives its own workers; killing
// torchrun earlier would orphan those that hang.
const killGrace = 40 * time.Second

// reapTimeout bounds the wait after SIGKILL, which does not end a process that hangs in a device driver.
const reapTimeout = 10 * time.Second

// signalSpread is the time within which a signal to all processes of a service is assumed to reach the agent.
const signalSpread = 2 * time.Second

// Start runs c.Command in the background, or takes over the command that waits at c.Gate. The caller must call
// SetResumed.
func Start(c Config, socket string, listener *remote.Listener, say func(string, ...any)) *Supervisor {
	if s, waits := c.Gate.Waiting().(*Supervisor); waits {
		s.takeOver(&owner{listener, say})
		return s
	}
	s := &Supervisor{
		config: c, socket: socket,
		exited: make(chan Exit, 2), resumeKnown: make(chan struct{}),
		restart: make(chan struct{}, 1), stopping: make(chan struct{}), done: make(chan struct{}),
		ending: make(chan struct{}),
	}
	s.owner.Store(&owner{listener, say})
	signals, stopSignals := subprocess.UserSignals()
	s.signals = signals
	go func() {
		defer close(s.done)
		defer stopSignals()
		s.run()
	}()
	return s
}

// SetResumed states whether the run resumes from a checkpoint. If so the script has worked before, and a failure at
// start-up is retried: its previous process may still hold a device or a port.
func (s *Supervisor) SetResumed(resumes bool) {
	if resumes {
		s.trained.Store(true)
	}
	s.resumeOnce.Do(func() { close(s.resumeKnown) })
}

// run restarts the script until it succeeds, exhausts its restarts or is stopped. Only progress resets the count.
func (s *Supervisor) run() {
	s.explainLauncher()
	s.hasProgressed(0) // the steps of an earlier script are not those of this one
	var failures []failure
	backoff := minBackoff
	for {
		began := time.Now()
		stderr, err := s.runOnce()
		if err == nil {
			s.exited <- Exit{Reason: ReasonDone}
			return
		}
		if s.endsWithTheRun(err) {
			return
		}
		if s.hasProgressed(time.Since(began)) {
			backoff, failures = minBackoff, nil
		}
		if s.listener() == nil && time.Since(began) > maxBackoff {
			s.trained.Store(true) // assumed, since only the agent sees its steps
		}
		if layers.WillKeepFewer(stderr) {
			s.trained.Store(true) // another start may succeed, although no step has
		}
		select {
		case <-s.resumeKnown:
		case <-s.ending:
			return
		}
		failed := failure{err, stderr}
		failures = append(failures, failed)
		if len(failures) > s.config.Restarts || !s.mayReturn(err) {
			s.exited <- Exit{ReasonFailed, explain(s.String(), failures)}
			return
		}
		notice.Notice{
			Kind: notice.Crash, Label: "trainer", Cause: failed.cause(),
			Text: fmt.Sprintf("%s: %v; it starts again in %s", s, err, backoff),
		}.Say(s.say)
		select {
		case <-time.After(backoff):
		case <-s.ending:
			return
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// hasProgressed reports whether the script has made progress since the last call, in a start of a given length.
func (s *Supervisor) hasProgressed(length time.Duration) bool {
	if s.config.SavedSteps != nil {
		steps := s.config.SavedSteps()
		s.progress.note(float64(steps), steps, 0)
	}
	return s.progress.wasMade(length)
}

// mayReturn reports whether another start of a script that has failed with err could continue the run.
func (s *Supervisor) mayReturn(err error) bool {
	cannotStart := errors.As(err, new(permanentError))
	incompatible := s.listener() != nil && s.listener().Incompatible()
	overwrites := s.Completed() && len(s.config.Speakers) > 0 // it would skip its loop, and save empty results
	return s.trained.Load() && !s.cannotSkip.Load() && !cannotStart && !incompatible && !overwrites
}

// endsWithTheRun reports whether a script has failed during shutdown. systemd and Slurm send SIGTERM to all processes
// in no fixed order, and Ctrl-C at a prompt reaches the script first. After those signals it waits briefly for the
// shutdown to begin.
func (s *Supervisor) endsWithTheRun(err error) bool {
	select {
	case <-s.ending:
		return true
	default:
	}
	if !subprocess.Terminated(err) && !s.interrupted {
		return false
	}
	select {
	case <-s.ending:
		return true
	case <-time.After(signalSpread):
		return false
	}
}

// String returns the command line.
func (s *Supervisor) String() string { return strings.Join(s.config.Command, " ") }

// runOnce starts the script and waits for it to exit. It returns the end of the script's standard error.
func (s *Supervisor) runOnce() (stderr string, err error) {
	if len(s.config.Command) == 0 {
		return "", permanentError{errors.New("worker.command is empty: name the training script")}
	}
	if s.config.BeforeStart != nil {
		s.config.BeforeStart()
	}
	command := exec.Command(s.config.Command[0], s.config.Command[1:]...) //nolint:gosec // user-configured
	command.Env = append(os.Environ(), "STARLING_SOCKET="+s.socket)
	for name, value := range s.config.Env {
		command.Env = append(command.Env, name+"="+value)
	}
	if gate := s.config.Gate; gate != nil {
		gate.Starting(s)
		command.Env = append(command.Env, sequence.Variable+"="+gate.Socket())
	}
	stdout, endRelay := subprocess.Relay(os.Stdout)
	defer endRelay()
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, stdout, os.Stderr
	command.WaitDelay = time.Second // a child process may keep standard error open
	var releaseTerminal func()
	child, err := subprocess.Start(command, subprocess.Options{
		Grace:      killGrace,
		KeepStderr: true,
		BeforeWait: func(child *subprocess.Child) {
			if err := child.GuardErr(); err != nil {
				s.say("trainer    %s and its children may outlive this agent: %v", s, err)
			}
			releaseTerminal = s.shareTerminal(child)
		},
	})
	if err != nil {
		return "", diagnoseStart(s.config.Command[0], err)
	}
	defer child.Release()
	defer releaseTerminal()
	err = s.supervise(child)
	stderr, _ = child.Tail() // it is in memory
	return stderr, err
}

// supervise forwards signals to the script until it exits, hangs or is stopped.
func (s *Supervisor) supervise(child *subprocess.Child) error {
	for {
		select {
		case <-child.Done():
			return child.Wait()
		case <-s.restart:
			cause := "a step took longer than worker.timeout"
			if !s.terminal.Load().Lent().IsZero() {
				cause += ", perhaps at a prompt: it read the terminal"
			}
			return errors.Join(errors.New(cause), s.terminate(child))
		case m := <-s.signals:
			_ = child.Forward(m) // it may have just exited
		case <-s.stopping:
			return s.awaitExit(child)
		}
	}
}

// terminate ends a hung script.
func (s *Supervisor) terminate(child *subprocess.Child) error {
	err := child.End(subprocess.Terminate)
	select {
	case <-child.Done(): // the exit status only reflects the signal
	case <-s.stopping:
		return s.awaitExit(child)
	case <-time.After(killGrace):
		err = errors.Join(err, child.Signal(subprocess.Kill))
		select {
		case <-child.Done():
		case <-s.stopping:
		}
	}
	return err
}

// awaitExit waits for the script at shutdown, escalating to SIGTERM and then SIGKILL.
func (s *Supervisor) awaitExit(child *subprocess.Child) error {
	wait, abort := time.Duration(0), s.abort
	has := fmt.Sprintf("%s to end", killGrace)
	if s.notified {
		wait = maxBackoff
		has = fmt.Sprintf("%s to save its model and end", maxBackoff)
	}
	defer time.AfterFunc(NoticeAfter, func() {
		s.say("trainer    %s has up to %s; Ctrl-C ends it at once", s, has)
	}).Stop()
	for _, sig := range []subprocess.Signal{subprocess.Terminate, subprocess.Kill} {
		select {
		case <-child.Done():
			return child.Wait()
		case <-time.After(wait):
		case <-abort:
			abort = nil
		}
		wait = killGrace
		if err := child.End(sig); err != nil {
			return err
		}
	}
	select {
	case <-child.Done():
		return child.Wait()
	case <-time.After(reapTimeout):
		s.say("trainer    %s (pid %d) has not ended %s after SIGKILL; the agent ends without it",
			s, child.Pid(), reapTimeout)
		return os.ErrDeadlineExceeded
	}
}

// Exited delivers the final exit of the script. On a nil Supervisor it never delivers.
func (s *Supervisor) Exited() <-chan Exit {
	if s == nil {
		return nil
	}
	return s.exited
}

// MarkTrained records that the script's latest steps have taken it to a position of the run. Ctrl-C then reaches only
// the agent again.
func (s *Supervisor) MarkTrained(position float64, done remote.Step) {
	s.trained.Store(true)
	s.progress.note(position, done.Steps, done.Total)
	if done.Batch.CannotSkip {
		s.cannotSkip.Store(true)
	}
	s.terminal.Load().Reclaim()
}

// SetCompleted records whether the script is past the end of its training. s may be nil.
func (s *Supervisor) SetCompleted(completed bool) {
	if s != nil {
		s.completed.Store(completed)
	}
}

// Completed returns the value of the last SetCompleted. s may be nil.
func (s *Supervisor) Completed() bool { return s != nil && s.completed.Load() }

// Restart terminates a hung script, which counts as a failure.
func (s *Supervisor) Restart() {
	select {
	case s.restart <- struct{}{}:
	default:
	}
}

// NoRestarts announces the shutdown: a script that fails from now on is neither restarted nor reported.
func (s *Supervisor) NoRestarts() {
	s.handover.Lock()
	defer s.handover.Unlock()
	if !s.handedOver.Load() {
		s.endOnce.Do(func() { close(s.ending) })
	}
}

// Stop terminates the script and waits for it. A script that was notified of the end of the run first gets time to
// exit by itself, until abort is closed. After HandOver it does nothing.
func (s *Supervisor) Stop(notified bool, abort <-chan struct{}) {
	if s.NoRestarts(); s.handedOver.Load() {
		return
	}
	s.notified, s.abort = notified, abort
	close(s.stopping)
	<-s.done
}
