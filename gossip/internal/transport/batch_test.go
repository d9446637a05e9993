package transport

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBatchSocket(t *testing.T) {
	near, far := net.Pipe() // one read returns one write
	socket, failed := &batchSocket{Conn: near}, make(chan error)
	go func() {
		socket.Write([]byte("handshake"))
		socket.expect(5)
		for _, record := range []string{"ab", "cd", "ef", "alert"} {
			socket.Write([]byte(record))
		}
		socket.expect(2)
		socket.Write([]byte("g"))
		_, err := socket.Write([]byte("h"))
		failed <- err
	}()
	var got []string
	for range 3 {
		b := make([]byte, 64)
		n, _ := far.Read(b)
		got = append(got, string(b[:n]))
	}
	if want := []string{"handshake", "abcdef", "alert"}; !slices.Equal(got, want) {
		t.Errorf("writes %q, want %q", got, want)
	}
	socket.Close()
	if err := <-failed; !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a batch on a closed socket returned %v", err)
	}
}

// timedSink records the sizes of writes, each of which takes delay.
type timedSink struct {
	net.Conn
	delay time.Duration
	sizes []int
}

func (s *timedSink) Write(b []byte) (int, error) {
	time.Sleep(s.delay)
	s.sizes = append(s.sizes, len(b))
	return len(b), nil
}

// twoRecords writes a frame as TLS does.
type twoRecords struct{ *batchSocket }

func (c twoRecords) Write(b []byte) (int, error) {
	c.expect(len(b))
	c.batchSocket.Write(b[:len(b)/2])
	return c.batchSocket.Write(b[len(b)/2:])
}

// Queued frames share a system call only on a fast path. A small frame and the last one are sent at once.
func TestQueuedFramesAreCoalesced(t *testing.T) {
	const large, small = 64_000, 100
	queue := []int{large, large, large, large, large, small, large, large}
	for delay, want := range map[time.Duration][]int{
		quickWrite / 2: {4 * large, large + small, 2 * large},
		quickWrite * 2: queue,
	} {
		synctest.Test(t, func(t *testing.T) {
			sink := &timedSink{delay: delay}
			socket := &batchSocket{Conn: sink}
			b := &backlog{Conn: twoRecords{socket}, socket: socket, drained: make(chan struct{}, 1)}
			frames := append(slices.Repeat([]int{large}, minQuick), queue...)
			for _, size := range frames {
				b.bytes.Add(int64(size - yamuxHeader))
			}
			for _, size := range frames {
				b.Write(make([]byte, size))
			}
			if got := sink.sizes[minQuick:]; !slices.Equal(got, want) {
				t.Errorf("writes that take %v have %d bytes, want %d", delay, got, want)
			}
		})
	}
}
