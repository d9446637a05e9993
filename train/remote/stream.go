package remote

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
)

// SaveState writes what State would return to w, with no size limit. An error of w leaves the trainer attached. After
// a Bye that is Spooled, it writes the state of that Bye.
func (t *Trainer) SaveState(w io.Writer) error {
	_, err := t.SaveStateAt(w, "", 0)
	return err
}

// SaveStateAt is SaveState, but the client may instead write up to room bytes to the start of the file at path, which
// is faster. It returns their number, or 0 if the state has gone to w.
func (t *Trainer) SaveStateAt(w io.Writer, path string, room int64) (inFile int64, err error) {
	return t.save(w, Message{Kind: "save", Path: path, Bytes: room})
}

// SaveFirstState is SaveState for a peer that has neither trained nor fetched any step.
func (t *Trainer) SaveFirstState(w io.Writer) error {
	_, err := t.save(w, Message{Kind: "save", First: true})
	return err
}

func (t *Trainer) save(w io.Writer, request Message) (inFile int64, err error) {
	room := request.Bytes
	if t.link.spooled != nil {
		_, err := io.Copy(w, io.NewSectionReader(t.link.spooled, 0, math.MaxInt64))
		return 0, err
	}
	to := &sink{kind: "state", size: anySize, w: w}
	if err := t.link.askInto(request, to); err != nil {
		return 0, t.explain(err)
	}
	if to.inFile < 0 || to.inFile > room {
		return 0, t.link.end(refuse(CodeMessage, "state of %d bytes in a file for %d: send it as the blob", to.inFile, room))
	}
	return to.inFile, to.err
}

// RestoreState is Restore for the next size bytes of r. An error of r disconnects the trainer.
func (t *Trainer) RestoreState(step uint64, r io.Reader, size int64) error {
	return t.stream(Message{Kind: "restore", Place: &Place{Step: step}}, r, size)
}

// stream sends a message whose blob is the next size bytes of r. An error of r disconnects the trainer.
func (t *Trainer) stream(m Message, r io.Reader, size int64) error {
	l := t.link
	if l.hasEnded() {
		return t.explain(l.err)
	}
	l.setStreaming(true)
	defer l.setStreaming(false)
	if err := m.writeFrom(l.conn, r, size); err != nil {
		return t.explain(l.end(fmt.Errorf("send %s: %w", m.Kind, err)))
	}
	return nil
}

// setStreaming suspends wait messages. Holding the lock for a long write instead would block Busy.
func (l *link) setStreaming(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streaming = on
}

// sink receives the blob of an expected message. After an error of w it discards the rest, so that the next message
// can be read.
type sink struct {
	kind string
	size int64 // required length of the blob, or anySize
	w    io.Writer
	err  error

	// These are of the message.
	copy   []string
	inFile int64
}

const anySize = -1

func (s *sink) Write(p []byte) (int, error) {
	if s.err == nil {
		_, s.err = s.w.Write(p)
	}
	return len(p), nil
}

// askInto sends a request and returns when the blob of the answer is in a sink.
func (l *link) askInto(request Message, to *sink) error {
	l.sink.Store(to)
	_, err := l.ask(request, to.kind)
	if unused := l.sink.Swap(nil) != nil; unused && err == nil {
		err = refuse(CodeMessage, "%s before %s: wait for the request", to.kind, request.Kind)
	}
	if err != nil {
		_ = l.end(err)
		for m := range l.messages { // until the reader has stopped writing to the sink
			_ = discard(m.spooled)
		}
	}
	return err
}

// minSpooled is the size from which the state of a bye goes to the spool. A smaller one survives a full disk.
const minSpooled = 1 << 20

// read reads the client's next message. Its blob goes to the sink, to a spool file or into the message.
func (l *link) read() (Message, error) {
	m, size, err := readHead(l.in, math.MaxInt64)
	if err != nil {
		return m, err
	}
	if to := l.sink.Load(); to != nil && to.kind == m.Kind && l.sink.CompareAndSwap(to, nil) {
		if to.size != anySize && size != to.size {
			return m, refuse(CodeMessage, "%s with a blob of %d bytes: send %d", m.Kind, size, to.size)
		}
		to.copy, to.inFile = m.Copy, m.Bytes
		return m, copyBlob(to, l.in, size)
	}
	state := int64(0)
	if m.Kind == "bye" && l.spool != "" {
		if state = size; m.Given {
			state = max(0, size-l.sentBytes)
		}
	}
	if state < minSpooled {
		state = 0
	}
	if err := m.readRest(l.in, size-state, l.limit); err != nil || state == 0 {
		return m, err
	}
	err = l.spoolState(&m, state)
	return m, err
}

// spoolState writes the state of a bye to a temporary file. If the disk fails, the bye has no state and says why.
func (l *link) spoolState(bye *Message, size int64) error {
	if l.stopped.Load() {
		return copyBlob(io.Discard, l.in, size)
	}
	file, err := os.CreateTemp(l.spool, ".state-*")
	if err == nil {
		_ = os.Remove(file.Name()) // so that a kill leaves nothing; on Windows, discard removes it
	}
	to := &sink{w: file, err: err}
	if err = copyBlob(to, l.in, size); err == nil && to.err == nil {
		bye.spooled = file
		return nil
	}
	bye.Why = fmt.Sprintf("%s (its state was not saved: %v)", cmp.Or(bye.Why, "done"), to.err)
	return errors.Join(err, discard(file))
}

// discard closes and removes a spool file, which may be nil.
func discard(file *os.File) error {
	if file == nil {
		return nil
	}
	defer os.Remove(file.Name())
	return file.Close()
}

// copyBlob copies exactly size bytes.
func copyBlob(w io.Writer, r io.Reader, size int64) error {
	if size == 0 {
		return nil
	}
	n, err := io.CopyBuffer(w, io.LimitReader(r, size), make([]byte, min(size, 128<<10)))
	if err == nil && n < size {
		return io.ErrUnexpectedEOF
	}
	return err
}
