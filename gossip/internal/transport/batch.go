package transport

import (
	"net"
	"sync"
	"sync/atomic"

	manet "github.com/multiformats/go-multiaddr/net"
)

// batchSocket is the connection below TLS. It makes one system call per write instead of one per record of 16 KiB,
// and records what arrives.
type batchSocket struct {
	net.Conn
	relayed bool // writes are not batched: a relay forwards one only when all of it has arrived

	received atomic.Int64 // bytes
	inBulk   atomic.Bool  // the muxer is reading a large frame
	lastBulk atomic.Int64 // the Clock value of the last progress of such a frame, in either direction

	mu    sync.Mutex // TLS also writes while it reads and when it closes
	left  int        // bytes to collect before the batch is sent
	batch *[]byte    // nil if empty
}

func newSocket(raw net.Conn) *batchSocket {
	c, ok := raw.(manet.Conn)
	return &batchSocket{Conn: raw, relayed: ok && IsRelayed(c.RemoteMultiaddr())}
}

// batches holds free buffers. Unlike a sync.Pool, it keeps them across the frequent collections of a large run.
var batches = make(chan *[]byte, 16)

// fullSegment is a little less than the payload of a full TCP segment.
const fullSegment = 1 << 10

func (s *batchSocket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	s.received.Add(int64(n))
	if n >= fullSegment || n > 0 && s.inBulk.Load() {
		s.lastBulk.Store(Clock())
	}
	return n, err
}

// expect delays writes until n more bytes have been written. Ciphertext is longer than plaintext, so the batch is
// sent within the TLS write of n bytes, which therefore reports its error and is interrupted by Close.
func (s *batchSocket) expect(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.relayed {
		s.left = n
	}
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
