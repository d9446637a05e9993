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
	queue  chan summing.Message
	cancel context.CancelFunc
}

// maxQueued bounds the messages for a neighbour that does not read. Nearly all are statuses.
const maxQueued = 1024

func (l *link) send(m summing.Message) {
	select {
	case l.queue <- m:
	default:
		l.cancel()
	}
}

// Serve uses a stream until it fails or is replaced, and closes it.
func (h *Hub) Serve(peer protocol.Peer, stream io.ReadWriteCloser) {
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = stream.Close() }) // the reader below sees the end
	l := &link{peer: peer, queue: make(chan summing.Message, maxQueued), cancel: cancel}
	h.add(l)
	defer h.stepFor(l, summing.Unlinked{Peer: peer})
	go h.write(ctx, l, stream)
	for in := bufio.NewReader(stream); ; {
		m, err := summing.Read(in)
		if errors.Is(err, summing.ErrMalformed) {
			h.log.Warn("closing the stream for sums", zap.String("peer", string(peer)), zap.Error(err))
		}
		if err != nil {
			return
		}
		h.stepFor(l, summing.Received{From: peer, Message: m})
	}
}

func (h *Hub) write(ctx context.Context, l *link, stream io.Writer) {
	defer l.cancel()
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-l.queue:
			if summing.Write(stream, m) != nil {
				return
			}
			if summing.IsBulk(m) {
				h.stepFor(l, summing.Sent{To: l.peer})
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

// stepFor passes on an event of a link, unless the machine has forgotten that.
func (h *Hub) stepFor(l *link, ev summing.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.links[l.peer] != l {
		return
	}
	if _, ends := ev.(summing.Unlinked); ends {
		delete(h.links, l.peer)
	}
	h.step(ev)
}
