// Package browser drives a headless Chromium for the tests of the dashboard, which are in this package.
//
// It speaks the DevTools protocol over a pipe. The Go libraries for that protocol generate code for all of it, which
// would add minutes to every check of the repository, and they need a debugging port.
package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"
)

// ErrNotInstalled is returned by Start if there is no browser.
var ErrNotInstalled = errors.New("no browser: install chromium, or name one in CHROMIUM")

// Browser is a running Chromium. It is safe for concurrent use.
type Browser struct {
	command *exec.Cmd
	in      *os.File
	exited  chan struct{}

	mu      sync.Mutex
	lastID  int
	pending map[int]chan message
	pages   map[string]*Page // by session
}

// message is a command, its answer, or an event.
type message struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  json.RawMessage `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   json.RawMessage `json:"error,omitempty"`
}

func find() (string, error) {
	for _, name := range []string{os.Getenv("CHROMIUM"), "chromium", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", ErrNotInstalled
}

// Start starts a browser that keeps its profile in dir and cannot resolve any host name.
func Start(dir string) (*Browser, error) {
	program, err := find()
	if err != nil {
		return nil, err
	}
	args := []string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + dir, "--no-first-run", "--disable-gpu",
		"--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--disable-dev-shm-usage", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
	}
	if os.Geteuid() == 0 { // Chromium's sandbox refuses root
		args = append(args, "--no-sandbox")
	}
	commands, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer commands.Close()
	out, answers, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	defer answers.Close()
	b := &Browser{
		command: exec.Command(program, args...), in: in, exited: make(chan struct{}),
		pending: map[int]chan message{}, pages: map[string]*Page{},
	}
	b.command.ExtraFiles = []*os.File{commands, answers}
	if err := b.command.Start(); err != nil {
		return nil, errors.Join(err, in.Close(), out.Close())
	}
	go b.read(out)
	return b, nil
}

// read dispatches the browser's messages, each of which ends with a zero byte.
func (b *Browser) read(out *os.File) {
	defer close(b.exited)
	defer out.Close()
	for lines := bufio.NewReader(out); ; {
		text, err := lines.ReadBytes(0)
		var m message
		if err != nil || json.Unmarshal(text[:len(text)-1], &m) != nil {
			return
		}
		b.mu.Lock()
		answer, page := b.pending[m.ID], b.pages[m.Session]
		delete(b.pending, m.ID)
		b.mu.Unlock()
		if answer != nil {
			answer <- m
		} else if page != nil {
			page.record(m)
		}
	}
}

const callTimeout = time.Minute

// call sends a command and decodes its result into result, unless that is nil.
func (b *Browser) call(session, method string, params map[string]any, result any) error {
	encoded, err := json.Marshal(params)
	if err != nil {
		return err
	}
	answer := make(chan message, 1)
	b.mu.Lock()
	b.lastID++
	b.pending[b.lastID] = answer
	text, err := json.Marshal(message{ID: b.lastID, Session: session, Method: method, Params: encoded})
	b.mu.Unlock()
	if err == nil {
		_, err = b.in.Write(append(text, 0))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case m := <-answer:
		if m.Error != nil {
			return fmt.Errorf("%s: %s", method, m.Error)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(m.Result, result)
	case <-b.exited:
		return fmt.Errorf("%s: the browser has exited", method)
	case <-time.After(callTimeout):
		return fmt.Errorf("%s: no answer within %s", method, callTimeout)
	}
}

// Close ends the browser, which exits when its pipe closes.
func (b *Browser) Close() error {
	defer time.AfterFunc(callTimeout, func() { _ = b.command.Process.Kill() }).Stop() // Wait reports it
	return errors.Join(b.in.Close(), b.command.Wait())
}
