package launcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/starling-ml/starling/cmd/starling/internal/launcher/host"
)

// A session is a stream to the folder of one peer.
type session struct {
	*host.Client
	machine host.Machine
	close   func() // may be called again
	explain func(cause error) error
}

// connect opens a session for a peer. The session ends with ctx.
func (l *Launcher) connect(ctx context.Context, r *Run, p Peer) (*session, error) {
	c, err := l.connection(ctx, r, p)
	if err != nil {
		return nil, err
	}
	s := &session{Client: c.single, close: func() {}, explain: func(cause error) error {
		if c.mux != nil && !c.mux.IsClosed() {
			return cause
		}
		c.close()
		return r.explain(c.cmd, p.Destination, cause)
	}}
	if err = s.open(ctx, c, r.place(p)); err != nil {
		s.close()
		return nil, s.cause(err)
	}
	return s, nil
}

func (s *session) open(ctx context.Context, c *connection, place host.Place) (err error) {
	end := c.close
	var stream io.ReadWriter
	if c.mux != nil {
		opened, err := c.mux.OpenStream(ctx)
		if err != nil {
			return fmt.Errorf("%w: %w", host.ErrConnection, err)
		}
		stream = opened
		end = func() { _ = opened.Reset() }
	}
	unwatch := context.AfterFunc(ctx, end)
	s.close = func() {
		unwatch()
		end()
	}
	defer time.AfterFunc(answerTimeout, end).Stop()
	if stream != nil {
		if s.Client, err = host.NewClient(stream, stream); err != nil {
			return err
		}
	}
	s.machine, err = s.Open(place)
	return err
}

// join opens a session, and returns it as a connection once f has joined it to one on the host.
func (l *Launcher) join(ctx context.Context, r *Run, p Peer, f func(*session) error) (*host.Conn, error) {
	s, err := l.connect(ctx, r, p)
	if err != nil {
		return nil, err
	}
	if err := f(s); err != nil {
		s.close()
		return nil, err
	}
	return s.Conn(s.close), nil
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
