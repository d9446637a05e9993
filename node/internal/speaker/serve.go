package speaker

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"
)

// Variable gives a script the path of the socket.
const Variable = "STARLING_BOARD"

type request struct {
	Post []note   `json:"post"`
	Read []string `json:"read"` // keys
	Warn string   `json:"warn"` // a warning of the Python package
}

type reply struct {
	Speaks  bool                       `json:"speaks"`
	Stopped bool                       `json:"stopped"`
	Early   bool                       `json:"early"`
	Notes   map[string]json.RawMessage `json:"notes"`
}

// Serve answers one request on each connection to a private Unix socket. Unlike the trainer's socket, it works in any
// process of the script, and also before and after training. newDir creates the socket's folder, and stop deletes it.
func Serve(b *Board, newDir func() (string, error), warn func(text string)) (socket string, stop func(), err error) {
	dir, err := newDir()
	if err != nil {
		return "", nil, fmt.Errorf("create the socket for worker.speakers: %w", err)
	}
	socket = filepath.Join(dir, "board.sock")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	if err != nil {
		return "", nil, errors.Join(err, os.Remove(dir))
	}
	go func() {
		defer listener.Close() // so that no script waits for an answer
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go b.serve(conn, warn)
		}
	}()
	return socket, func() { _, _ = listener.Close(), os.RemoveAll(dir) }, nil
}

// serve leaves every failure to the script, which sees that the connection ends without a reply.
func (b *Board) serve(conn net.Conn, warn func(string)) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	var r request
	if json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&r) == nil {
		if r.Warn != "" {
			warn(r.Warn)
		}
		_ = json.NewEncoder(conn).Encode(b.handle(r)) //nolint:errchkjson // see above
	}
}

func (b *Board) handle(r request) reply {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(r.Post) > 0 {
		b.add(r.Post)
		b.spread()
	}
	notes := map[string]json.RawMessage{}
	for _, key := range r.Read {
		if n, ok := b.notes[key]; ok {
			notes[key] = n.Value
		}
	}
	return reply{Speaks: b.claim.Name == b.self, Stopped: b.stopped, Early: b.early, Notes: notes}
}
