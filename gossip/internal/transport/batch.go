package transport

import (
	"context"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

// batchedTLS is libp2p's TLS with one system call per write instead of one per record of 16 KiB. The bytes on the
// wire are the same.
type batchedTLS struct{ sec.SecureTransport }

func newTLS(id protocol.ID, key crypto.PrivKey, muxers []upgrader.StreamMuxer) (*batchedTLS, error) {
	t, err := libp2ptls.New(id, key, muxers)
	return &batchedTLS{t}, err
}

// SecureInbound implements sec.SecureTransport.
func (t *batchedTLS) SecureInbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	socket := &batchSocket{Conn: raw}
	return socket.wrap(t.SecureTransport.SecureInbound(ctx, socket, p))
}

// SecureOutbound implements sec.SecureTransport.
func (t *batchedTLS) SecureOutbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	socket := &batchSocket{Conn: raw}
	return socket.wrap(t.SecureTransport.SecureOutbound(ctx, socket, p))
}

// batchConn is the connection above TLS.
type batchConn struct {
	sec.SecureConn
	socket *batchSocket
}

func (c batchConn) Write(b []byte) (int, error) {
	c.socket.expect(len(b))
	return c.SecureConn.Write(b)
}

// batchSocket is the connection below TLS.
type batchSocket struct {
	net.Conn

	mu    sync.Mutex // TLS also writes while it reads and when it closes
	left  int        // bytes to collect before the batch is sent
	batch *[]byte    // nil if empty
}

// batches holds free buffers. Unlike a sync.Pool, it keeps them across the frequent collections of a large run.
var batches = make(chan *[]byte, 16)

func (s *batchSocket) wrap(c sec.SecureConn, err error) (sec.SecureConn, error) {
	if err != nil {
		return nil, err
	}
	return batchConn{c, s}, nil
}

// expect delays writes until n more bytes have been written. Ciphertext is longer than plaintext, so the batch is
// sent within the TLS write of n bytes, which therefore reports its error and is interrupted by Close.
func (s *batchSocket) expect(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = n
}

func (s *batchSocket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = max(s.left-len(b), 0)
	if s.batch == nil {
		if s.left == 0 {
			return s.Conn.Write(b)
		}
		select {
		case s.batch = <-batches:
		default:
			s.batch = new([]byte)
		}
		if size := len(b) + s.left; cap(*s.batch) < size {
			*s.batch = make([]byte, 0, size+size/32) // with room for the headers of the records
		}
	}
	*s.batch = append(*s.batch, b...)
	if s.left > 0 {
		return len(b), nil
	}
	_, err := s.Conn.Write(*s.batch)
	*s.batch = (*s.batch)[:0]
	select {
	case batches <- s.batch:
	default:
	}
	s.batch = nil
	if err != nil {
		return 0, err
	}
	return len(b), nil
}
