package main

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"
)

const (
	// stallTimeout is the time after which a write counts as stalled.
	stallTimeout = time.Second
	// maxQueuedWrites bounds the output that waits for a stalled reader. Later writes are discarded.
	maxQueuedWrites = 4096
)

// agentOutput keeps an agent running while nothing reads its output, as behind a pager or a stalled ssh connection.
// Writes are synchronous until one stalls, and are then queued until the reader has caught up.
type agentOutput struct {
	terminal bool
	queue    chan queuedWrite

	mu   sync.Mutex
	last chan struct{} // closed when the last queued write is done
}

type queuedWrite struct {
	text []byte
	done chan struct{}
}

func newAgentOutput(w io.Writer) *agentOutput {
	o := &agentOutput{terminal: isTerminal(w), queue: make(chan queuedWrite, maxQueuedWrites), last: make(chan struct{})}
	close(o.last)
	go func() {
		for next := range o.queue {
			_, _ = w.Write(next.text) // there is no other place to report a failure
			close(next.done)
		}
	}()
	return o
}

// Write implements io.Writer. It never fails.
func (o *agentOutput) Write(text []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	patience := time.Duration(0)
	select {
	case <-o.last:
		patience = stallTimeout
	default:
	}
	next := queuedWrite{slices.Clone(text), make(chan struct{})}
	select {
	case o.queue <- next:
		o.last = next.done
	default:
	}
	select {
	case <-o.last:
	case <-time.After(patience):
	}
	return len(text), nil
}

// flush waits until the queued output is written, or ctx ends.
func (o *agentOutput) flush(ctx context.Context) {
	o.mu.Lock()
	last := o.last
	o.mu.Unlock()
	select {
	case <-last:
	case <-ctx.Done():
	}
}
