package host

// This file joins a session to a TCP connection on the host's loopback interface. Unlike the port forwarding of ssh,
// that needs no permission from sshd.

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/starling-ml/starling/cmd/starling/internal/address"
)

func (s *server) tunnel(ctx context.Context) error {
	addr, ok := address.Read(s.place.runDir().addressPath())
	if !ok {
		return errors.New("the agent is not running")
	}
	return s.spliceAfterReply(new(net.Dialer).DialContext(ctx, "tcp", addr.HTTP))
}

func (s *server) connect(ctx context.Context, port int) (struct{}, error) {
	return struct{}{}, s.spliceAfterReply(new(net.Dialer).DialContext(ctx, "tcp", Address{loopback, port}.String()))
}

func (s *server) accept(ctx context.Context, port int) (struct{}, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", Address{loopback, port}.String())
	if err != nil {
		return struct{}{}, err
	}
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	return struct{}{}, s.spliceAfterReply(listener.Accept())
}

// reserveTunnel holds a port until the start, so that the other peers of the host take other ones.
func (s *server) reserveTunnel(ctx context.Context, to string) (int, error) {
	_, port, err := s.bind(ctx, Reservation{Loopback: true}, s.id+to)
	return port, err
}

func (s *server) spliceAfterReply(conn net.Conn, err error) error {
	if tcp, ok := conn.(*net.TCPConn); ok {
		s.then = func() error {
			Splice(tcp, &Conn{s.in, s.out, func() {}})
			return errStreamClosed
		}
	}
	return err
}

// errStreamClosed ends Serve after an operation that has taken over the connection.
var errStreamClosed = errors.New("the stream is closed")

// A HalfCloser is a connection whose two directions end separately.
type HalfCloser interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// Splice copies in both directions until both have ended or one fails. It closes the connections.
func Splice(a, b HalfCloser) {
	defer a.Close()
	defer b.Close()
	done := make(chan error, 2)
	pass := func(to, from HalfCloser) {
		// The wrappers hide WriteTo and ReadFrom, which would use smaller buffers.
		_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 128<<10))
		done <- errors.Join(err, to.CloseWrite())
	}
	go pass(a, b)
	go pass(b, a)
	if <-done == nil {
		<-done //nolint:errcheck // both connections end either way
	}
}
