package transport

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	manet "github.com/multiformats/go-multiaddr/net"
)

// batchSocket is the connection below TLS. It makes one system call per write instead of one per record of 16 KiB,
// or one per several writes on a fast path. It also records what arrives.
type batchSocket struct {
	net.Conn
	relayed bool // writes are not batched: a relay forwards one only when all of it has arrived

	received atomic.Int64 // bytes
	inBulk   atomic.Bool  // the muxer is reading a large frame
	lastBulk atomic.Int64 // the Clock value of the last progress of such a frame, in either direction

	more atomic.Bool // another write follows the current one at once

	mu    sync.Mutex // TLS also writes while it reads and when it closes
	left  int        // bytes to collect before the batch is sent
	batch *[]byte    // nil if empty
	quick int        // consecutive batches that were sent within quickWrite
}

func newSocket(raw net.Conn) *batchSocket {
	c, ok := raw.(manet.Conn)
	return &batchSocket{Conn: raw, relayed: ok && IsRelayed(c.RemoteMultiaddr())}
}

// batches holds free buffers. Unlike a sync.Pool, it keeps them across the frequent collections of a large run.
var batches = make(chan *[]byte, 16)

// A batch may span writes, up to about maxBatch bytes, once minQuick batches in a row were each sent within quickWrite.
// On a slow path such a batch would delay control packets, and could outlast the write timeout.
const (
	maxBatch   = 220 << 10
	minQuick   = 16
	quickWrite = 10 * time.Millisecond
)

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
// sent within the TLS write of n bytes, which therefore reports its error and is interrupted by Close. If more is set,
// it may be sent within the next one instead.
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
	if s.left > 0 || s.more.Load() && s.quick >= minQuick && len(*s.batch) < maxBatch {
		return len(b), nil
	}
	if err := s.flush(); err != nil {
		return 0, err
	}
	return len(b), nil
}

// flush sends the batch and frees its buffer.
func (s *batchSocket) flush() error {
	start := time.Now()
	_, err := s.Conn.Write(*s.batch)
	if s.quick = min(s.quick+1, minQuick); time.Since(start) > quickWrite {
		s.quick = 0
	}
	*s.batch = (*s.batch)[:0]
	select {
	case batches <- s.batch:
	default:
	}
	s.batch = nil
	return err
}
