package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/node/checkpoint"
	"github.com/starling-ml/starling/train/remote"
)

// Supervisor runs a training script and restarts it when it fails.
type script struct {
	config Worker
	socket string
	door   *remote.Door // nil if the agent runs in another process
	say    func(format string, args ...any)
	exited chan ending // receives at most one value

	trained     atomic.Bool      // the script has completed a step, so a restart may succeed
	resumeKnown chan struct{}    // closed by SetResumed
	signals     <-chan os.Signal // forwarded to the script
	restart     chan struct{}    // requests a restart
	stopping    chan struct{}
	notified    bool            // the script knows that the run is over; set before stopping is closed
	abort       <-chan struct{} // cuts the wait for the script short; set with notified
	done        chan struct{}   // closed once the last process has exited
}

// ReasonDone is the Exit.Reason of a script that exited successfully.
const trainerDone = "trainer done"

// Bounds of the exponential backoff between restarts.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// killGrace is the time between SIGTERM and SIGKILL. It exceeds the 30 s that torchrun gives its own workers; killing
// torchrun earlier would orphan those that hang.
const killGrace = 40 * time.Second

// Start runs c.Command in the background. The caller must call SetResumed.
func startScript(c Worker, socket string, door *remote.Door, say func(string, ...any)) *script {
	s := &script{
		config: c, socket: socket, door: door, say: say, exited: make(chan ending, 1), resumeKnown: make(chan struct{}),
		restart: make(chan struct{}, 1), stopping: make(chan struct{}), done: make(chan struct{}),
	}
	messages, silence := subprocess.Messages()
	s.signals = messages
	go func() {
		defer close(s.done)
		defer silence()
		s.run()
	}()
	return s
}

// SetResumed states whether the run resumes from a checkpoint. If so the script has worked before, and a failure at
// start-up is retried: its previous process may still hold a device or a port.
func (s *script) SetResumed(resumes bool) {
	if resumes {
		s.trained.Store(true)
	}
	close(s.resumeKnown)
}

// RunScript runs and supervises worker.command for an agent in another process, until the script exits.
func RunScript(ctx context.Context, c *Config, say func(format string, args ...any)) error {
	socket, err := filepath.Abs(c.SocketPath())
	if err != nil {
		return err
	}
	say("trainer    joins the agent at %s", socket)
	s := startScript(c.Worker, socket, nil, say)
	s.SetResumed(false)
	select {
	case end := <-s.exited:
		return end.Err
	case <-ctx.Done():
		s.Stop(false, nil)
		return ctx.Err()
	}
}

// AgentRuns reports whether Open failed because another agent uses the same identity, checkpoints or socket.
func AgentRuns(err error) bool {
	return errors.Is(err, remote.ErrInUse) || errors.Is(err, checkpoint.ErrLocked)
}

// run restarts the script until it succeeds, exhausts its restarts or is stopped. A run longer than maxBackoff resets
// the count. A script that never trained, declared the wrong model or cannot be executed is not restarted.
func (s *script) run() {
	pause, failures := minBackoff, 0
	for {
		var last stderrTail
		began := time.Now()
		err := s.runOnce(&last)
		select {
		case <-s.stopping:
			return
		default:
		}
		if err == nil {
			s.exited <- ending{Reason: trainerDone}
			return
		}
		if time.Since(began) > maxBackoff {
			pause, failures = minBackoff, 0
			if s.door == nil {
				s.trained.Store(true) // assumed, since only the agent sees its steps
			}
		}
		select {
		case <-s.resumeKnown:
		case <-s.stopping:
			return
		}
		hopeless := errors.As(err, new(permanentError)) || s.door != nil && s.door.Unfit() || !s.trained.Load()
		if failures++; failures > s.config.Restarts || hopeless {
			s.exited <- ending{"trainer failed", fmt.Errorf("%w: %s: %w%s", ErrTrainer, s, err, &last)}
			return
		}
		s.say("trainer    %s: %v; it starts again in %s", s, err, pause)
		select {
		case <-time.After(pause):
		case <-s.stopping:
			return
		}
		pause = min(2*pause, maxBackoff)
	}
}

// String returns the command line.
func (s *script) String() string { return strings.Join(s.config.Command, " ") }

// runOnce starts the script and waits for it to exit.
func (s *script) runOnce(last *stderrTail) error {
	command := exec.Command(s.config.Command[0], s.config.Command[1:]...) //nolint:gosec // that is what it is for
	command.Env = append(os.Environ(), "STARLING_SOCKET="+s.socket)
	for name, value := range s.config.Env {
		command.Env = append(command.Env, name+"="+value)
	}
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, last
	command.WaitDelay = time.Second // a child process may keep standard error open
	subprocess.Apart(command, subprocess.Nothing)
	if err := command.Start(); err != nil {
		return diagnoseStart(s.config.Command[0], err)
	}
	if release, err := subprocess.Guard(command, killGrace); err == nil {
		defer release()
	} else {
		s.say("trainer    nobody ends what %s may leave behind, or itself if this agent is killed: %v", s, err)
	}
	ended := make(chan error, 1)
	go func() {
		err := command.Wait()
		if errors.Is(err, exec.ErrWaitDelay) { // the script succeeded but left a child running
			err = nil
		}
		ended <- err
	}()
	for {
		select {
		case err := <-ended:
			return err
		case <-s.restart:
			return errors.Join(errors.New("a step took longer than worker.timeout"), s.terminate(command, ended))
		case m := <-s.signals:
			_ = command.Process.Signal(m) // it may have just exited
		case <-s.stopping:
			return s.awaitExit(command, ended)
		}
	}
}

// terminate ends a hung script.
func (s *script) terminate(command *exec.Cmd, ended <-chan error) error {
	err := subprocess.Signal(command, subprocess.Leave)
	select {
	case <-ended: //nolint:errcheck // that it was asked to
	case <-s.stopping:
		return s.awaitExit(command, ended)
	case <-time.After(killGrace):
		err = errors.Join(err, subprocess.Signal(command, subprocess.Die))
		<-ended //nolint:errcheck // that it was killed
	}
	return err
}

// awaitExit waits for the script at shutdown, escalating to SIGTERM and then SIGKILL.
func (s *script) awaitExit(command *exec.Cmd, ended <-chan error) error {
	patience, now := time.Duration(0), s.abort
	has := fmt.Sprintf("%s to end", killGrace)
	if s.notified {
		patience = maxBackoff
		has = fmt.Sprintf("%s to save its model and end", maxBackoff)
	}
	defer time.AfterFunc(unnoticed, func() {
		s.say("trainer    %s has up to %s; Ctrl-C ends it at once", s, has)
	}).Stop()
	for _, d := range []subprocess.Deed{subprocess.Leave, subprocess.Die} {
		select {
		case err := <-ended:
			return err
		case <-time.After(patience):
		case <-now:
			now = nil
		}
		patience = killGrace
		if err := subprocess.Signal(command, d); err != nil {
			return err
		}
	}
	return <-ended
}

// Restart terminates a hung script, which counts as a failure.
func (s *script) Restart() {
	select {
	case s.restart <- struct{}{}:
	default:
	}
}

// Stop terminates the script and waits for it. A script that was notified of the end of the run first gets time to
// exit by itself, until abort is closed.
func (s *script) Stop(told bool, now <-chan struct{}) {
	s.notified, s.abort = told, now
	close(s.stopping)
	<-s.done
}

// stderrTail forwards a script's standard error and keeps the last lines.
type stderrTail struct {
	mu   sync.Mutex
	text []byte
}

const (
	tailLines = 8
	tailBytes = 4 << 10
)

// Write implements io.Writer.
func (t *stderrTail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-tailBytes):]
	return os.Stderr.Write(p)
}

// String formats the last lines as the suffix of an error message, or returns "".
func (t *stderrTail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := strings.TrimSpace(string(t.text))
	if text == "" {
		return ""
	}
	lines := strings.Split(text, "\n")
	return "; its last lines:\n  " + strings.Join(lines[max(0, len(lines)-tailLines):], "\n  ")
}
