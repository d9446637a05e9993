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

// script keeps a training script running.
type script struct {
	config Worker
	socket string
	door   *remote.Door // nil: that of another process, which alone knows whether the script trains
	say    func(format string, args ...any)
	ended  chan ending // told once, when it is not started again

	proven   atomic.Bool      // it has trained: when it fails it is worth another try
	looked   chan struct{}    // closes when it is known whether it did before this agent was started
	messages <-chan os.Signal // for the script
	hangs    chan struct{}    // the process that runs is to be killed
	stopping chan struct{}
	told     bool            // by its socket; written before stopping is closed, as is now
	now      <-chan struct{} // closes when nobody wants to wait for its end; nil: never
	done     chan struct{}   // no process of it runs any more
}

// trainerDone is the reason of a run whose script ended by itself.
const trainerDone = "trainer done"

// Pauses between two starts of a script that fails, and the time in which it may end by itself.
const (
	firstPause = time.Second
	mostPause  = time.Minute
)

// mercy is how long a script that was asked to end may take before it is killed. torchrun gives its processes 30 s; if
// it is killed earlier nobody ends those that hang.
const mercy = 40 * time.Second

// startScript starts the command of a worker, and again when it fails.
func startScript(c Worker, socket string, door *remote.Door, say func(string, ...any)) *script {
	s := &script{
		config: c, socket: socket, door: door, say: say, ended: make(chan ending, 1), looked: make(chan struct{}),
		hangs: make(chan struct{}, 1), stopping: make(chan struct{}), done: make(chan struct{}),
	}
	messages, silence := subprocess.Messages()
	s.messages = messages
	go func() {
		defer close(s.done)
		defer silence()
		s.run()
	}()
	return s
}

// recall tells whether the script goes on from a checkpoint. It has worked then, and what fails at its start may pass:
// a device or a port that its last life still holds.
func (s *script) recall(resumes bool) {
	if resumes {
		s.proven.Store(true)
	}
	close(s.looked)
}

// RunScript runs the command of a worker for an agent that somebody else runs, until it ends.
func RunScript(ctx context.Context, c *Config, say func(format string, args ...any)) error {
	socket, err := filepath.Abs(c.socket())
	if err != nil {
		return err
	}
	say("trainer    joins the agent at %s", socket)
	s := startScript(c.Worker, socket, nil, say)
	s.recall(false)
	select {
	case end := <-s.ended:
		return end.err
	case <-ctx.Done():
		s.stop(false, nil)
		return ctx.Err()
	}
}

// AgentRuns tells whether Open failed because an agent with the same identity, files or socket runs.
func AgentRuns(err error) bool {
	return errors.Is(err, remote.ErrInUse) || errors.Is(err, checkpoint.ErrLocked)
}

// run starts the script until it succeeds, fails too often in a row, or is stopped. One that ran for longer than
// the longest pause did not fail at its start. One that has never trained, was refused for what it is, or cannot be
// started would fail again.
func (s *script) run() {
	pause, failures := firstPause, 0
	for {
		var last tail
		began := time.Now()
		err := s.attempt(&last)
		select {
		case <-s.stopping:
			return
		default:
		}
		if err == nil {
			s.ended <- ending{reason: trainerDone}
			return
		}
		if time.Since(began) > mostPause {
			pause, failures = firstPause, 0
			if s.door == nil {
				s.proven.Store(true) // as far as can be known here
			}
		}
		select {
		case <-s.looked:
		case <-s.stopping:
			return
		}
		hopeless := errors.As(err, new(unstartable)) || s.door != nil && s.door.Unfit() || !s.proven.Load()
		if failures++; failures > s.config.Restarts || hopeless {
			s.ended <- ending{"trainer failed", fmt.Errorf("%w: %s: %w%s", ErrTrainer, s, err, &last)}
			return
		}
		s.say("trainer    %s: %v; it starts again in %s", s, err, pause)
		select {
		case <-time.After(pause):
		case <-s.stopping:
			return
		}
		pause = min(2*pause, mostPause)
	}
}

// String is the command.
func (s *script) String() string { return strings.Join(s.config.Command, " ") }

// attempt runs the script once.
func (s *script) attempt(last *tail) error {
	command := exec.Command(s.config.Command[0], s.config.Command[1:]...) //nolint:gosec // that is what it is for
	command.Env = append(os.Environ(), "STARLING_SOCKET="+s.socket)
	for name, value := range s.config.Env {
		command.Env = append(command.Env, name+"="+value)
	}
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, last
	command.WaitDelay = time.Second // what it started may keep its standard error open
	subprocess.Apart(command, subprocess.Nothing)
	if err := command.Start(); err != nil {
		return explain(s.config.Command[0], err)
	}
	if release, err := subprocess.Guard(command, mercy); err == nil {
		defer release()
	} else {
		s.say("trainer    nobody ends what %s may leave behind, or itself if this agent is killed: %v", s, err)
	}
	ended := make(chan error, 1)
	go func() {
		err := command.Wait()
		if errors.Is(err, exec.ErrWaitDelay) { // it succeeded, and a process that it started goes on
			err = nil
		}
		ended <- err
	}()
	for {
		select {
		case err := <-ended:
			return err
		case <-s.hangs:
			return errors.Join(errors.New("a step took longer than worker.timeout"), s.replace(command, ended))
		case m := <-s.messages:
			_ = command.Process.Signal(m) // it may have ended a moment ago
		case <-s.stopping:
			return s.finish(command, ended)
		}
	}
}

// replace ends a script that hangs. Another one is started then, unless the run ends meanwhile.
func (s *script) replace(command *exec.Cmd, ended <-chan error) error {
	err := subprocess.Signal(command, subprocess.Leave)
	select {
	case <-ended: //nolint:errcheck // that it was asked to
	case <-s.stopping:
		return s.finish(command, ended)
	case <-time.After(mercy):
		err = errors.Join(err, subprocess.Signal(command, subprocess.Die))
		<-ended //nolint:errcheck // that it was killed
	}
	return err
}

// finish waits for the end of a script whose run is over, and helps it along.
func (s *script) finish(command *exec.Cmd, ended <-chan error) error {
	patience, now := time.Duration(0), s.now
	has := fmt.Sprintf("%s to end", mercy)
	if s.told {
		patience = mostPause
		has = fmt.Sprintf("%s to save its model and end", mostPause)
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
		patience = mercy
		if err := subprocess.Signal(command, d); err != nil {
			return err
		}
	}
	return <-ended
}

// giveUp kills a script that hangs; it is started again.
func (s *script) giveUp() {
	select {
	case s.hangs <- struct{}{}:
	default:
	}
}

// stop ends the script. If it was told that the run is over it has time to end by itself, until now closes.
func (s *script) stop(told bool, now <-chan struct{}) {
	s.told, s.now = told, now
	close(s.stopping)
	<-s.done
}

// tail passes on what a script prints to standard error, and keeps the end of it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

// Lines and bytes that are kept.
const (
	tailLines = 8
	tailBytes = 4 << 10
)

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-tailBytes):]
	return os.Stderr.Write(p)
}

// String returns the last lines, indented, as the end of an error; nothing if there are none.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := strings.TrimSpace(string(t.text))
	if text == "" {
		return ""
	}
	lines := strings.Split(text, "\n")
	return "; its last lines:\n  " + strings.Join(lines[max(0, len(lines)-tailLines):], "\n  ")
}
