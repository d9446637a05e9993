package launcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// serveScript reads the path of the agent and runs its command host.
const serveScript = `cd; IFS= read -r agent; exec "$agent" host`

// A session is a connection to the folder of one peer.
type session struct {
	*host.Client
	machine host.Machine
	close   func() // ends the process and waits for it; may be called again
	explain func(cause error) error
}

// connect starts host.Serve for a peer. The session ends with ctx.
func (l *Launcher) connect(ctx context.Context, r *Run, p Peer) (*session, error) {
	ctx, cancel := context.WithCancel(ctx)
	cmd, first := r.ssh(ctx, p.Destination, serveScript), p.Program+"\n"
	if p.local() {
		program, _ := os.Executable()                   // Start reports an empty path
		cmd = exec.CommandContext(ctx, program, "host") //nolint:gosec // this program
		cmd.Dir, first = l.Root, ""
		prepare(cmd)
	}
	s := &session{explain: func(cause error) error { return r.explain(cmd, p.Destination, cause) }}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		cancel()
		return nil, s.explain(err)
	}
	s.close = sync.OnceFunc(func() {
		_ = in.Close()
		defer time.AfterFunc(time.Second, cancel).Stop()
		_ = cmd.Wait() // a call has reported any failure
		cancel()
	})
	defer time.AfterFunc(answerTimeout, cancel).Stop()
	_, _ = io.WriteString(in, first) // the client reports a closed connection
	var err error
	if s.Client, err = host.NewClient(out, in); err == nil {
		s.machine, err = s.Open(r.place(p))
	}
	if err != nil {
		s.close()
		return nil, s.cause(err)
	}
	return s, nil
}

// cause replaces the error of a broken connection with what ssh has said about it.
func (s *session) cause(err error) error {
	if !errors.Is(err, host.ErrConnection) {
		return err
	}
	s.close()
	return s.explain(err)
}

// with calls f with a session of a peer, and names the peer in an error.
func (l *Launcher) with(ctx context.Context, r *Run, p Peer, f func(*session) error) error {
	s, err := l.connect(ctx, r, p)
	if err == nil {
		defer s.close()
		err = s.cause(f(s))
	}
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return named(p.Name, err)
}

func named(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

// each calls f for all items at once, and joins the errors in the order of the items.
func each[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		group.Go(func() { errs[i] = f(item) })
	}
	group.Wait()
	return errors.Join(errs...)
}
