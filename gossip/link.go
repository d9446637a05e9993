package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// link maintains the session with one neighbour and reconnects whenever it ends.
type link struct {
	mesh *Mesh
	id   peer.ID
	peer consensus.Peer
	wake chan struct{} // signalled when a retry may succeed
	ctx  context.Context
	stop context.CancelFunc

	mu      sync.Mutex
	session *session // nil between sessions
	closed  bool
	relayed bool      // the last session ended while it was relayed
	ended   time.Time // when the last session that was up ended
}

func (m *Mesh) newLink(id peer.ID) *link {
	l := &link{mesh: m, id: id, peer: consensus.Peer(id.String()), wake: make(chan struct{}, 1)}
	l.ctx, l.stop = context.WithCancel(m.host.Context())
	return l
}

// run opens and serves the outbound stream of each session until the link is closed.
func (l *link) run() {
	var readers sync.WaitGroup
	defer readers.Wait()
	retry := l.mesh.host.NewEagerBackoff(l.id)
	for l.ctx.Err() == nil {
		stream, remote, err := l.open()
		if err != nil {
			l.mesh.admission.ReportError(l.id, err)
			retry.Wait(l.ctx, l.wake, err)
			continue
		}
		if refuse, _ := l.refuseDuplicate(remote); refuse != nil { // this connection leads to the earlier agent
			stream.Raw.Conn().Close() //nolint:errcheck // fails only if already broken
			retry.Wait(l.ctx, nil, nil)
			continue
		}
		s := l.attach(outbound, stream, remote)
		if s == nil {
			stream.Reset()
			return
		}
		readers.Go(func() { s.readControl(stream) })
		if stream.Relayed() {
			readers.Go(func() { s.leaveRelay(stream) })
		}
		s.writeBulk(stream)
		<-s.ctx.Done()
		if s.wasUp() {
			retry.Reset()
		}
		retry.Wait(l.ctx, l.wake, nil)
	}
}

// open returns an outbound stream that has passed the handshake.
func (l *link) open() (*transport.Stream, identity.Record, error) {
	if err := l.connect(); err != nil {
		return nil, identity.Record{}, err
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.mesh.host.Timing.Handshake)
	defer cancel()
	return l.mesh.admission.OpenStream(ctx, l.id, framesProtocol)
}

// connect ensures that there is a connection. The peer with the higher ID first waits for the other to dial,
// because simultaneous dials can create two connections.
func (l *link) connect() error {
	host := l.mesh.host
	if l.mesh.ID() > l.peer {
		deadline := time.Now().Add(host.Timing.DialDelay)
		for time.Now().Before(deadline) && l.ctx.Err() == nil && !host.Connected(l.id) {
			transport.Sleep(l.ctx, time.Until(deadline), l.wake)
		}
	}
	if err := l.ctx.Err(); err != nil {
		return err
	}
	return host.Dial(l.ctx, peer.AddrInfo{ID: l.id})
}

// attach adds a stream to the current session. A second stream in one direction, or a different incarnation, means
// that the neighbour has reconnected, and starts a new session. attach returns nil if the link is closed.
func (l *link) attach(d direction, stream *transport.Stream, remote identity.Record) *session {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	if s := l.session; s != nil && (s.streams[d] != nil || s.remote.Incarnation != remote.Incarnation) {
		l.endLocked(l.session, DownLost, "the neighbour reconnected")
	}
	if l.session == nil {
		l.session = newSession(l, remote)
	}
	s := l.session
	s.streams[d] = stream
	stream.SetActivity(s.activity)
	stream.SetIdleTimeout(l.mesh.host.Timing.DeadAfter)
	stream.SetWriteTimeout(l.mesh.host.Timing.Stall)
	stream.AllowThrottle(s.ctx.Done())
	stream.AllowMove()
	if d == outbound { // only the direction that carries bulk messages is limited
		stream.LimitUpload()
	} else {
		stream.LimitDownload()
	}
	if s.streams[outbound] != nil && s.streams[inbound] != nil {
		close(s.up)
		path := l.mesh.pathOf(s.streams[outbound].Raw.Conn())
		l.mesh.members.LearnDirect(remote) // a neighbour must be a member before its Up event
		differs := wire.Differences(l.mesh.config.Hello.Habits, remote.AdvisorySettings)
		l.mesh.queue.put(Up{
			Peer: l.peer, Name: s.remote.Name, Path: path, Differs: differs, Settings: remote.AdvisorySettings,
		})
		l.mesh.host.Log.Info("neighbour up", zap.String("peer", string(l.peer)), zap.String("name", s.remote.Name))
	}
	return s
}

// current returns the session, or nil.
func (l *link) current() *session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.session
}

// isUp reports whether the link has a session with both streams. l.mu must be held.
func (l *link) isUp() bool { return l.session != nil && l.session.wasUp() }

// ifUp calls f with l.mu held if s is the current session and is up, and reports whether it did.
func (l *link) ifUp(s *session, f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session != s || !s.wasUp() {
		return false
	}
	f()
	return true
}

// end ends a session; later calls for the same session do nothing.
func (l *link) end(s *session, reason DownReason, detail string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked(s, reason, detail)
}

func (l *link) endLocked(s *session, reason DownReason, detail string) {
	if s == nil || l.session != s {
		return
	}
	l.session = nil
	s.cancel()
	for _, stream := range s.streams {
		if stream == nil {
			continue
		}
		go stream.Reset()
		if l.relayed = stream.Relayed(); reason == DownSilent { // or the next session would use the dead connection
			l.mesh.host.Drop(stream.Raw.Conn())
		}
	}
	for _, out := range s.outbox.close() {
		l.mesh.queue.put(Undelivered{To: l.peer, Seq: out.seq, Reason: LinkDown})
	}
	if s.wasUp() {
		l.ended = time.Now()
		l.mesh.queue.seal(latestEstimate(l.peer))
		l.mesh.queue.put(Down{Peer: l.peer, Reason: reason, Detail: detail})
		l.mesh.host.Log.Info("neighbour down", zap.String("peer", string(l.peer)),
			zap.String("reason", string(reason)), zap.String("detail", detail))
	}
	switch reason {
	case DownLeft:
		l.mesh.members.Remove(s.remote)
	case DownSilent, DownLost:
		l.mesh.members.Suspect(l.peer)
	}
}

// close ends the link permanently.
func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.endLocked(l.session, DownRewired, "")
	l.stop()
}

// send queues a message in the current session.
func (l *link) send(message consensus.Message, replace bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := newOutgoing(message, replace)
	if !l.isUp() {
		l.mesh.undelivered(l.peer, out, LinkDown)
		return
	}
	dropped, reason, full := l.session.outbox.put(out)
	if dropped != nil {
		if reason == Replaced {
			l.mesh.staleSent.Add(1)
		}
		l.mesh.undelivered(l.peer, *dropped, reason)
	}
	if full {
		l.endLocked(l.session, DownFull, "the send queue is full")
	}
}

// neighbour describes the link if it is up.
func (l *link) neighbour() (Neighbour, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isUp() {
		return Neighbour{}, false
	}
	s := l.session
	return Neighbour{
		Peer:     l.peer,
		Name:     s.remote.Name,
		Path:     l.mesh.pathOf(s.streams[outbound].Raw.Conn()),
		RTT:      time.Duration(s.rtt.Load()),
		Sent:     s.activity.Sent.Load(),
		Received: s.activity.Received.Load(),
	}, true
}

func (m *Mesh) pathOf(c network.Conn) Path {
	switch {
	case transport.IsRelayed(c.RemoteMultiaddr()):
		return Relayed
	case m.reach != nil && m.reach.Punched(c):
		return Punched
	}
	return Direct
}

// expel sends a banned neighbour the reason and ends the session, waiting at most byeTimeout.
func (l *link) expel(why wire.Refuse) {
	s := l.current()
	if s == nil {
		return
	}
	defer time.AfterFunc(byeTimeout, func() { l.end(s, DownBanned, "too many bad packets") }).Stop()
	s.reply(why)
	<-s.ctx.Done()
}

// refuseDuplicate refuses a peer if a later incarnation of its identity is active on this link, and notifies that
// incarnation too. A restarted peer is itself the later incarnation, so it is not refused.
func (l *link) refuseDuplicate(remote identity.Record) (refuse *wire.Refuse, evidence []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.session
	alive := 2 * l.mesh.host.Timing.Heartbeat
	if s == nil || remote.Incarnation >= s.remote.Incarnation || s.activity.Idle() > alive {
		return nil, nil
	}
	select {
	case s.replies <- *wire.NewRefuse(wire.CodeSameKey, "%s", remote.Location()):
	default: // the next refusal notifies it
	}
	return wire.NewRefuse(wire.CodeSameKey, "%s", s.remote.Location()), s.remote.Signed
}
