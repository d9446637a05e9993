package remote

import (
	"errors"
	"fmt"
)

// A reader is a second connection of a client with a slot. A thread of the client answers read messages on it during a
// step. If it ends, the client stays attached, and is read only in turns.

// errNoReader means that the parameters cannot be read before the next turn.
var errNoReader = errors.New("the trainer's reader has ended")

// attachReader gives the attached trainer its reader, and returns when either connection has ended.
func (l *Listener) attachReader(reader *link, hello Message) {
	l.mu.Lock()
	t := l.current
	l.mu.Unlock()
	if t != nil && t.hello.PID == hello.PID && t.link.reader.CompareAndSwap(nil, reader) {
		select {
		case <-t.link.ended:
		case <-reader.ended:
		}
	}
	_ = reader.end(errClosed)
}

func (l *link) hasReader() bool {
	reader := l.reader.Load()
	return reader != nil && !reader.hasEnded()
}

// askReader sends a read message during a step, and waits for its answer.
func (l *link) askReader(request Message) error {
	if !l.hasReader() {
		return errNoReader
	}
	reader := l.reader.Load()
	if err := reader.send(request); err != nil {
		return reader.end(fmt.Errorf("%w: %w", errNoReader, err))
	}
	if answer, err := Read(reader.in, 0); err != nil || answer.Kind != "given" {
		return reader.end(errNoReader)
	}
	return nil
}
