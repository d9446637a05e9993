package transport

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// movable is a relayed stream that can continue on a direct connection without losing a byte. The peer that opened
// it opens a second stream, and closes the first for writing. The other peer reads the first to its end, and then
// closes it too. Each peer writes to the second stream after its close, and reads from it after the first has ended.
type movable struct {
	network.Stream // the relayed one
	allowed        atomic.Bool
	patience       time.Duration // how long the end of the first stream may precede the offer of the second

	writing sync.Mutex // held during a write, so that none is divided between the streams

	mu              sync.Mutex
	reader, writer  network.Stream
	next            network.Stream // nil until offered
	offered         chan struct{}  // signalled by an offer or a reset
	readBy, writeBy time.Time
	ended           bool
}

func newMovable(relayed network.Stream, patience time.Duration) *movable {
	return &movable{
		Stream: relayed, reader: relayed, writer: relayed, patience: patience, offered: make(chan struct{}, 1),
	}
}

// AllowMove lets Move and AcceptMove continue a relayed stream on another. Neither peer may close it from then on.
func (s *Stream) AllowMove() {
	if m, ok := s.Raw.(*movable); ok {
		m.allowed.Store(true)
	}
}

// Relayed reports whether the stream currently writes through a relay.
func (s *Stream) Relayed() bool { return IsRelayed(s.Raw.Conn().RemoteMultiaddr()) }

// Move continues a stream that this peer opened on next, which the other peer passes to AcceptMove. It reports
// whether that is possible, and blocks while a write is in progress.
func (s *Stream) Move(next *Stream) bool {
	m, ok := s.Raw.(*movable)
	if ok = ok && s.AcceptMove(next); ok {
		m.switchWriter()
	}
	return ok
}

// AcceptMove continues the stream on next when the other peer has called Move, and reports whether that is possible.
func (s *Stream) AcceptMove(next *Stream) bool {
	m, ok := s.Raw.(*movable)
	if !ok || !m.allowed.Load() || next.Relayed() {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended || m.reader != m.Stream || m.writer != m.Stream {
		return false
	}
	if m.next != nil { // the other peer gave up an earlier attempt
		go m.next.Reset() //nolint:errcheck // fails only if already broken
	}
	m.next = next.Raw
	Signal(m.offered)
	return true
}

func (m *movable) switchWriter() {
	m.writing.Lock()
	defer m.writing.Unlock()
	m.mu.Lock()
	first := m.writer == m.Stream
	m.writer = m.next
	m.writer.SetWriteDeadline(m.writeBy) //nolint:errcheck // the next write reports a broken stream
	m.mu.Unlock()
	if first {
		m.Stream.SetWriteDeadline(time.Time{}) //nolint:errcheck // likewise, for the other peer's read
		m.Stream.CloseWrite()                  //nolint:errcheck // likewise
	}
}

// switchReader continues on the second stream at the end of the first, and reports whether there is one.
func (m *movable) switchReader() bool {
	select {
	case <-m.offered:
	case <-time.After(m.patience):
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next == nil || m.ended {
		return false
	}
	m.reader = m.next
	m.reader.SetReadDeadline(m.readBy) //nolint:errcheck // the next read reports a broken stream
	go func() {                        // a write may be blocked until the other peer reads
		m.switchWriter()
		m.Stream.Close() //nolint:errcheck // both directions have ended
	}()
	return true
}

func (m *movable) streams() (reader, writer network.Stream) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reader, m.writer
}

func (m *movable) Read(b []byte) (int, error) {
	reader, _ := m.streams()
	n, err := reader.Read(b)
	switch {
	case !errors.Is(err, io.EOF) || reader != m.Stream || !m.allowed.Load():
		return n, err
	case n > 0:
		return n, nil // the next read finds the end again
	case m.switchReader():
		return m.Read(b)
	}
	return 0, err
}

func (m *movable) Write(b []byte) (int, error) {
	m.writing.Lock()
	defer m.writing.Unlock()
	_, writer := m.streams()
	return writer.Write(b)
}

// Conn returns the connection to which the stream writes.
func (m *movable) Conn() network.Conn {
	_, writer := m.streams()
	return writer.Conn()
}

// SetReadDeadline implements network.Stream.
func (m *movable) SetReadDeadline(t time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readBy = t
	return m.reader.SetReadDeadline(t)
}

// SetWriteDeadline implements network.Stream.
func (m *movable) SetWriteDeadline(t time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writeBy = t
	return m.writer.SetWriteDeadline(t)
}

// Reset aborts both streams.
func (m *movable) Reset() error {
	m.mu.Lock()
	next := m.next
	m.ended = true
	m.mu.Unlock()
	Signal(m.offered)
	if next != nil {
		next.Reset() //nolint:errcheck // fails only if already broken
	}
	return m.Stream.Reset()
}
