package host

// This file carries all sessions of a host over one connection, because each login takes time, and sshd limits them.

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-yamux/v5"
)

// A Mux is the launcher's end of a multiplexed connection. Each of its streams has a server of its own.
type Mux = yamux.Session

func muxConfig() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard
	c.InitialStreamWindowSize = 4 << 20 // above the window of ssh
	c.MaxIncomingStreams = 1 << 14
	c.AcceptBacklog = 1 << 12
	// sshd may not notice for hours that the launcher is gone, and the server would keep the ports of its tunnels.
	c.KeepAliveInterval = 10 * time.Second
	c.ConnectionWriteTimeout = time.Minute
	return c
}

// Multiplex turns the client's connection into a Mux, which calls end when it closes. No call may follow, unless the
// host is of an earlier release and refuses.
func (c *Client) Multiplex(end func()) (*Mux, error) {
	if err := c.do(opMultiplex, nil); err != nil {
		return nil, err
	}
	return yamux.Client(c.Conn(end), muxConfig(), nil)
}

// multiplex serves each stream until the connection ends.
func (s *server) multiplex(ctx context.Context) error {
	mux, err := yamux.Server(&Conn{s.in, s.out, func() {}}, muxConfig(), nil)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var servers sync.WaitGroup
	for stream, err := mux.AcceptStream(); err == nil; stream, err = mux.AcceptStream() {
		servers.Go(func() {
			defer stream.Close()
			defer context.AfterFunc(ctx, func() { _ = stream.SetDeadline(time.Now()) })()
			_ = Serve(ctx, stream, stream) // its client sees the stream end
		})
	}
	cancel()
	servers.Wait()
	return errStreamClosed
}

// A Conn is the connection of a client or server after its last call. It ignores deadlines.
type Conn struct {
	io.Reader
	io.Writer
	end func()
}

// Conn returns the client's connection. Its Close calls end.
func (c *Client) Conn(end func()) *Conn { return &Conn{c.in, c.out, end} }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.end()
	return nil
}

// CloseWrite lets the other end read io.EOF, if the connection is a stream of a Mux.
func (c *Conn) CloseWrite() error {
	if stream, ok := c.Writer.(*yamux.Stream); ok {
		return stream.CloseWrite()
	}
	return errors.ErrUnsupported
}

// LocalAddr implements net.Conn.
func (*Conn) LocalAddr() net.Addr { return &net.UnixAddr{} }

// RemoteAddr implements net.Conn.
func (*Conn) RemoteAddr() net.Addr { return &net.UnixAddr{} }

// SetDeadline implements net.Conn.
func (*Conn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.Conn.
func (*Conn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.Conn.
func (*Conn) SetWriteDeadline(time.Time) error { return nil }
