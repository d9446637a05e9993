package launcher

// This file keeps one connection to each host.

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// serveScript reads the path of the agent and runs its command host.
const serveScript = `cd; IFS= read -r agent; exec "$agent" host`

// A connection is a process that runs host.Serve, over ssh or on this machine.
type connection struct {
	cmd    *exec.Cmd
	close  func() // ends the process and waits for it; may be called again
	mux    *host.Mux
	single *host.Client // in place of mux, for an agent of an earlier release
}

// A slot holds the connection to a host. Its lock is held during a login.
type slot struct {
	sync.Mutex
	current *connection // may be nil or closed
	err     error       // of the last login
	failed  time.Time
}

// separate returns a launcher with connections of its own, so that large transfers do not delay other requests.
func (l *Launcher) separate() *Launcher { return &Launcher{Root: l.Root, Say: l.Say} }

// Close ends the launcher's connections. The peers keep running.
func (l *Launcher) Close() {
	var group sync.WaitGroup
	for _, value := range l.slots.Range {
		group.Go(func() {
			s, _ := value.(*slot)
			s.Lock()
			defer s.Unlock()
			if s.current != nil {
				s.current.close()
			}
		})
	}
	group.Wait()
}

// connection returns the connection to a peer's host. Callers that wait for a login share its result.
func (l *Launcher) connection(ctx context.Context, r *Run, p Peer) (c *connection, err error) {
	asked := time.Now()
	value, _ := l.slots.LoadOrStore([2]string{p.Destination, p.Program}, &slot{})
	s, _ := value.(*slot)
	s.Lock()
	defer s.Unlock()
	switch {
	case s.current != nil && !s.current.mux.IsClosed():
		return s.current, nil
	case s.failed.After(asked):
		return nil, s.err
	}
	err = l.withLogin(ctx, r, p.Destination, func() (err error) {
		c, err = l.dial(ctx, r, p)
		return err
	})
	switch {
	case err != nil && ctx.Err() == nil:
		s.err = err
		s.failed = time.Now()
	case err == nil && c.mux != nil:
		s.current = c
	}
	return c, err
}

// dial opens a connection, which outlasts ctx.
func (l *Launcher) dial(ctx context.Context, r *Run, p Peer) (*connection, error) {
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	defer time.AfterFunc(answerTimeout, cancel).Stop()
	cmd, first := l.serveCommand(life, r, p)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		cancel()
		return nil, r.explain(cmd, p.Destination, err)
	}
	c := &connection{cmd: cmd, close: sync.OnceFunc(func() {
		_ = in.Close()
		defer time.AfterFunc(time.Second, cancel).Stop()
		_ = cmd.Wait() // a call has reported any failure
		cancel()
	})}
	_, _ = io.WriteString(in, first) // the client reports a closed connection
	client, err := host.NewClient(out, in)
	if err == nil {
		if c.mux, err = client.Multiplex(c.close); err != nil && !errors.Is(err, host.ErrConnection) {
			c.single = client
			return c, nil
		}
	}
	if err != nil {
		c.close()
		if errors.Is(err, host.ErrConnection) {
			err = r.explain(cmd, p.Destination, err)
		}
		return nil, err
	}
	return c, nil
}

// serveCommand returns the command of a connection, and the first line of its input.
func (l *Launcher) serveCommand(ctx context.Context, r *Run, p Peer) (cmd *exec.Cmd, first string) {
	if !p.local() {
		return r.ssh(ctx, p.Destination, serveScript), p.Program + "\n"
	}
	program, _ := os.Executable()                   // Start reports an empty path
	cmd = exec.CommandContext(ctx, program, "host") //nolint:gosec // this program
	cmd.Dir = l.Root
	prepare(cmd)
	return cmd, ""
}
