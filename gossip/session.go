package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// direction identifies one of a session's two streams. Each peer sends bulk messages on the stream that it opened and
// control packets on the other, so control packets never wait behind a model.
type direction int

const (
	outbound direction = iota
	inbound
)

// session is one connected period of a link. It starts with the first stream, is up once both are open, and ends
// when either fails.
type session struct {
	link     *link
	remote   identity.Record // from the neighbour's hello
	outbox   *outbox
	requests requests

	ctx     context.Context // cancelled when the session ends
	cancel  context.CancelFunc
	up      chan struct{}
	streams [2]*transport.Stream // by direction; guarded by link.mu

	activity *transport.Activity // of both streams
	rtt      atomic.Int64
	pingSent atomic.Int64 // transport.Clock of the outstanding ping; 0 if none

	replies chan wire.Packet // acknowledgements, pongs and refusals, for writeControl
}

// maxQueuedReplies bounds the replies that wait for writeControl. Beyond it, the reader blocks.
const maxQueuedReplies = 16

func newSession(l *link, remote identity.Record) *session {
	ctx, cancel := context.WithCancel(context.Background())
	return &session{
		link: l, remote: remote, outbox: newOutbox(), up: make(chan struct{}), ctx: ctx, cancel: cancel,
		replies: make(chan wire.Packet, maxQueuedReplies), activity: transport.NewActivity(),
	}
}

// goodbye is the error that ends a session when the neighbour sends wire.Bye.
type goodbye wire.Bye

func (g goodbye) Error() string { return "said goodbye: " + g.Text }

// fail ends the session with the DownReason that matches err.
func (s *session) fail(err error) {
	var bad *wire.Error
	var bye goodbye
	var refuse *transport.Refusal
	switch {
	case errors.Is(err, errBanned): // link.expel ends the session after sending the reason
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
		s.link.end(s, DownSilent, fmt.Sprintf("nothing received for %v", silent))
	case errors.Is(err, io.EOF):
		s.link.end(s, DownLost, "the neighbour closed the stream")
	default:
		s.link.end(s, DownLost, err.Error())
	}
}

// awaitUp blocks until the session is up. It returns false if the session ends first.
func (s *session) awaitUp() bool {
	select {
	case <-s.up:
		return true
	case <-s.ctx.Done():
		return false
	}
}

// sleep blocks until d has passed or the session ends.
func (s *session) sleep(d time.Duration) { transport.Sleep(s.link.ctx, d, s.ctx.Done()) }

func (s *session) wasUp() bool {
	select {
	case <-s.up:
		return true
	default:
		return false
	}
}
