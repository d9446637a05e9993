package transport

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

const (
	// maxBacklog is the number of queued bytes from which large writes wait. A quarter of it slows fast links.
	maxBacklog = 480 << 10
	// largeWrite exceeds the size of a link's control packets.
	largeWrite = 16 << 10
	// backlogTimeout bounds the wait, which does not observe the stream's deadline or its reset.
	backlogTimeout = time.Second
	yamuxHeader    = 12
)

// backlogMuxer is yamux with a short send queue. yamux itself copies up to 64 writes, or 4 MiB, into one queue per
// connection. There they leave the processor's cache, and delay the small packets of other streams.
type backlogMuxer struct{ network.Multiplexer }

// NewConn implements network.Multiplexer.
func (m backlogMuxer) NewConn(c net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	b := &backlog{Conn: c, drained: make(chan struct{}, 1)}
	muxed, err := m.Multiplexer.NewConn(b, server, scope)
	if err != nil {
		return nil, err
	}
	return backlogConn{muxed, b}, nil
}

// backlog is the connection below yamux, which writes one frame at a time.
type backlog struct {
	net.Conn
	bytes   atomic.Int64 // written to streams and not yet to Conn
	closed  atomic.Bool
	drained chan struct{}
}

func (b *backlog) Write(frame []byte) (int, error) {
	if b.bytes.Add(int64(yamuxHeader-len(frame))) < largeWrite {
		Signal(b.drained)
	}
	return b.Conn.Write(frame)
}

// Close ends all waits.
func (b *backlog) Close() error {
	b.closed.Store(true)
	Signal(b.drained)
	return b.Conn.Close()
}

func (b *backlog) full() bool { return b.bytes.Load() >= maxBacklog && !b.closed.Load() }

// wait blocks until the queue has room.
func (b *backlog) wait() {
	for timeout := time.After(backlogTimeout); b.full(); {
		select {
		case <-b.drained:
		case <-timeout:
			return
		}
	}
	Signal(b.drained) // for the next stream that waits
}

type backlogConn struct {
	network.MuxedConn
	backlog *backlog
}

// OpenStream implements network.MuxedConn.
func (c backlogConn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	return c.wrap(c.MuxedConn.OpenStream(ctx))
}

// AcceptStream implements network.MuxedConn.
func (c backlogConn) AcceptStream() (network.MuxedStream, error) {
	return c.wrap(c.MuxedConn.AcceptStream())
}

func (c backlogConn) wrap(s network.MuxedStream, err error) (network.MuxedStream, error) {
	if err != nil {
		return nil, err
	}
	return backlogStream{s, c.backlog}, nil
}

type backlogStream struct {
	network.MuxedStream
	backlog *backlog
}

func (s backlogStream) Write(b []byte) (int, error) {
	if len(b) >= largeWrite && s.backlog.full() {
		s.backlog.wait()
	}
	n, err := s.MuxedStream.Write(b)
	s.backlog.bytes.Add(int64(n))
	return n, err
}
