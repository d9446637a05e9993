package gossip

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// direction tells who opened a stream. Its opener sends estimates on it; everything else that it says goes
// over the other stream, so that nothing light waits behind a model.
type direction int

const (
	outbound direction = iota
	inbound
)

// session is one life of a link: it begins with the first stream, is up when both are open, and ends
// with either.
type session struct {
	link   *link
	remote identity.Record // what the neighbour said of itself
	outbox *outbox

	up, done chan struct{}
	streams  [2]*transport.Stream // by direction; guarded by link.mu

	activity *transport.Activity // of both streams
	rtt      atomic.Int64
	pingSent atomic.Int64 // clock of the ping under way; 0: none

	replies chan wire.Packet // acknowledgements and pongs, for the writer of light packets
}

// maxQueuedReplies is more than an honest neighbour asks for at a time; a reader that is ahead of the writer by
// more waits for it.
const maxQueuedReplies = 16

func newSession(l *link, remote identity.Record) *session {
	return &session{
		link: l, remote: remote, outbox: newOutbox(), up: make(chan struct{}), done: make(chan struct{}),
		replies: make(chan wire.Packet, maxQueuedReplies), activity: transport.NewActivity(),
	}
}

// goodbye ends a session in which the neighbour said it.
type goodbye wire.Bye

func (g goodbye) Error() string { return "said goodbye: " + g.Text }

// fail ends the session for the reason behind err.
func (s *session) fail(err error) {
	var bad *wire.Error
	var bye goodbye
	var refuse *transport.Refusal
	switch {
	case errors.Is(err, errBanned): // it is told why, and then this ends
	case s.link.mesh.admission.Banned(s.link.id):
		s.link.end(s, DownBanned, "too many bad packets")
	case errors.As(err, &refuse):
		s.link.mesh.admission.ReportError(s.link.id, err)
		s.link.end(s, DownLost, err.Error())
	case errors.As(err, &bye):
		s.link.end(s, DownLeft, bye.Text)
	case errors.As(err, &bad):
		if !s.link.mesh.admission.Penalise(s.link.id, bad) {
			s.link.end(s, DownLost, bad.Error())
		}
	case transport.IsTimeout(err):
		silent := s.activity.Idle().Round(100 * time.Millisecond)
		s.link.end(s, DownSilent, fmt.Sprintf("no byte for %v", silent))
	case errors.Is(err, io.EOF):
		s.link.end(s, DownLost, "the neighbour closed the stream")
	default:
		s.link.end(s, DownLost, err.Error())
	}
}

// awaitUp blocks until the session is up; false means that it ended first.
func (s *session) awaitUp() bool {
	select {
	case <-s.up:
		return true
	case <-s.done:
		return false
	}
}

func (s *session) wasUp() bool {
	select {
	case <-s.up:
		return true
	default:
		return false
	}
}
