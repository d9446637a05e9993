package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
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
type backlogMuxer struct {
	network.Multiplexer
	pending PendingLimit
}

// PendingLimit bounds what a peer can send over TCP before it has passed a handshake. The receive window of a stream
// cannot do that, because yamux fixes it before the peer is known. The zero value sets no limit.
type PendingLimit struct {
	Bytes    int
	Admitted func(peer.ID) bool
}

var errPendingLimit = errors.New("the peer sent too much before its handshake")

// NewConn implements network.Multiplexer.
func (m backlogMuxer) NewConn(c net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	b := &backlog{Conn: c, drained: make(chan struct{}, 1), socket: &batchSocket{}}
	if secure, ok := c.(*secureConn); ok {
		b.socket, b.remote, b.pending = secure.socket, secure.remote, m.pending
	}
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

	socket  *batchSocket
	remote  peer.ID
	pending PendingLimit // what is left of it; only Read uses it
}

// bulkFrame is the size from which a frame is taken for part of a model.
const bulkFrame = 4 << 10

// Read applies the pending limit. yamux reads the header and the body of each frame separately.
func (b *backlog) Read(frame []byte) (int, error) {
	b.socket.inBulk.Store(len(frame) >= bulkFrame)
	n, err := b.Conn.Read(frame)
	if b.pending.Admitted == nil {
		return n, err
	}
	if b.pending.Bytes -= n; b.pending.Bytes < 0 {
		if !b.pending.Admitted(b.remote) {
			return 0, errPendingLimit
		}
		b.pending = PendingLimit{}
	}
	return n, err
}

// Write lets the socket hold a large frame back if more are queued. Streams count their bytes only after yamux has
// queued them, so another Write is then certain to follow.
func (b *backlog) Write(frame []byte) (int, error) {
	if b.bytes.Add(int64(yamuxHeader-len(frame))) < largeWrite {
		Signal(b.drained)
	} else if len(frame) >= largeWrite {
		b.socket.more.Store(true)
		defer b.socket.more.Store(false)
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

// As implements network.MuxedConn. It also gives access to the socket.
func (c backlogConn) As(target any) bool {
	if socket, ok := target.(**batchSocket); ok {
		*socket = c.backlog.socket
		return true
	}
	return c.MuxedConn.As(target)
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
