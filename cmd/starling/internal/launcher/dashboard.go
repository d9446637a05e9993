package launcher

import (
	"context"
	"io"
	"net"
	"sync"
)

// Forward connects each connection of a listener to the dashboard of a peer, until ctx ends. Every agent shows the
// whole run, so choose may return any peer that answers, or false if none does.
func (l *Launcher) Forward(ctx context.Context, r *Run, listener net.Listener, choose func() (Peer, bool)) {
	var group sync.WaitGroup
	defer group.Wait()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		group.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if p, ok := choose(); !ok || l.with(ctx, r, p, func(s *session) error { return tunnel(s, conn) }) != nil {
				_, _ = conn.Read(make([]byte, 4096)) // a client discards an answer that precedes its request
				_, _ = io.WriteString(conn, notReady)
			}
		})
	}
}

const notReady = "HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain\r\nRefresh: 2\r\nConnection: close\r\n" +
	"\r\nNo peer answers yet. This page loads again in a moment.\n"

func tunnel(s *session, conn net.Conn) error {
	from, to, err := s.Tunnel()
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(to, conn) // either end may close the connection
		s.close()
	}()
	_, _ = io.Copy(conn, from)
	return nil
}
