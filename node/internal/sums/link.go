package sums

import (
	"bufio"
	"context"
	"errors"
	"io"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/summing"
)

// link is one stream to a neighbour. The machine knows it while it is in Hub.links.
type link struct {
	peer   protocol.Peer
	queue  chan summing.Message // with their payloads pinned
	cancel context.CancelFunc
}

// maxQueued bounds the messages for a neighbour that does not read. Nearly all are statuses.
const maxQueued = 1024

// writeBuffer is the most bytes of several messages that leave in one write. A larger payload is not copied.
const writeBuffer = 64 << 10

// send reports whether it has queued the message.
func (l *link) send(m summing.Message) bool {
	select {
	case l.queue <- m:
		return true
	default:
		l.cancel()
		return false
	}
}

// Serve uses a stream until it fails or is replaced, and closes it.
func (h *Hub) Serve(peer protocol.Peer, stream io.ReadWriteCloser) {
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = stream.Close() }) // the reader below sees the end
	l := &link{peer: peer, queue: make(chan summing.Message, maxQueued), cancel: cancel}
	h.add(l)
	defer h.remove(l)
	go h.write(ctx, l, stream)
	for in := bufio.NewReader(stream); ; {
		m, err := summing.Read(in, h.buffer)
		if errors.Is(err, summing.ErrMalformed) {
			h.log.Warn("closing the stream for sums", zap.String("peer", string(peer)), zap.Error(err))
		}
		if err != nil {
			h.unpin(summing.Payload(m))
			return
		}
		h.stepFor(l, summing.Received{From: peer, Message: m}, m)
	}
}

func (h *Hub) write(ctx context.Context, l *link, stream io.Writer) {
	defer l.cancel()
	for out := bufio.NewWriterSize(stream, writeBuffer); ; {
		select {
		case <-ctx.Done():
			return
		case m := <-l.queue:
			err := summing.Write(out, m)
			if summing.IsBulk(m) {
				h.stepFor(l, summing.Sent{To: l.peer}, m)
			}
			if err != nil || len(l.queue) == 0 && out.Flush() != nil {
				return
			}
		}
	}
}

func (h *Hub) add(l *link) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if earlier := h.links[l.peer]; earlier != nil {
		earlier.cancel()
	}
	h.links[l.peer] = l
	h.step(summing.Linked{Peer: l.peer})
}

// remove runs when a link's reader has ended.
func (h *Hub) remove(l *link) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.links[l.peer] == l {
		delete(h.links, l.peer)
		h.step(summing.Unlinked{Peer: l.peer})
	}
	for {
		select {
		case m := <-l.queue:
			h.pool.unpin(summing.Payload(m))
		default:
			return
		}
	}
}

// stepFor passes on an event about a message, unless the machine has forgotten the link. It then unpins the payload.
func (h *Hub) stepFor(l *link, ev summing.Event, m summing.Message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.links[l.peer] == l {
		h.step(ev)
	}
	h.pool.unpin(summing.Payload(m))
}
