package transport

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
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
