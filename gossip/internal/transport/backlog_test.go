package transport

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// slowConn sends one byte per microsecond.
type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Microsecond)
	return c.Conn.Write(b)
}

// Two busy streams fill a slow link, and a small packet waits for only a few of their writes.
func TestBacklogStaysShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, writes = 64_000, 100
		near, far := net.Pipe()
		muxer := backlogMuxer{Multiplexer: newMuxer(Timing{})}
		client, _ := muxer.NewConn(slowConn{near}, false, nil)
		server, _ := muxer.NewConn(far, true, nil)
		defer client.Close()
		defer server.Close()
		open := func() (from, to network.MuxedStream) {
			from, _ = client.OpenStream(t.Context())
			to, _ = server.AcceptStream()
			return from, to
		}
		ping, pinged := open()
		start, done := time.Now(), make(chan error)
		for range 2 {
			from, to := open()
			go func() {
				for range writes {
					from.Write(make([]byte, size))
				}
			}()
			go func() {
				_, err := io.CopyN(io.Discard, to, size*writes)
				done <- err
			}()
		}
		time.Sleep(2 * time.Second)
		sent := time.Now()
		ping.Write([]byte{1})
		pinged.Read([]byte{0})
		if ahead := time.Since(sent).Microseconds(); ahead > maxBacklog+3*size {
			t.Errorf("a small packet waited behind %d bytes", ahead)
		}
		for range 2 {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		if used := 2 * size * writes / float64(time.Since(start).Microseconds()); used < 0.99 {
			t.Errorf("the streams used %.2f of the link", used)
		}
		time.Sleep(time.Second) // lets the last frames pass before Close
	})
}

func TestBacklogWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := net.Pipe()
		b, start := &backlog{Conn: near, drained: make(chan struct{}, 1)}, time.Now()
		b.bytes.Store(maxBacklog)
		b.wait()
		time.AfterFunc(time.Millisecond, func() { b.Close() })
		if b.wait(); time.Since(start) != backlogTimeout+time.Millisecond {
			t.Errorf("a timeout and a Close took %v", time.Since(start))
		}
	})
}
