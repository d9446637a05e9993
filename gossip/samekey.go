package gossip

import (
	"time"

	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Two agents with one key, which happens when a machine is copied, look like one peer that is in two places. libp2p
// never connects them to each other, so a neighbour of both has to tell them, unless one looks for the other
// (mirror.go). The one that started later keeps the links; the earlier one keeps out of the mesh for a while, or the
// two would take each other's streams away for ever.

// retirement is how long an agent keeps out of the mesh whose identity a later one uses. If that one is still there
// then, it is told again.
const retirement = 30 * time.Second

// outlived refuses a peer of which a later incarnation has this link and was heard just now, and tells both of
// each other. A peer that has restarted is the later one itself, so it is never refused.
func (l *link) outlived(theirs identity.Record) *wire.Refuse {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.session
	alive := 2 * l.mesh.host.Timing.Heartbeat
	if s == nil || theirs.Incarnation >= s.theirs.Incarnation || s.activity.Idle() > alive {
		return nil
	}
	select {
	case s.replies <- *wire.NewRefuse(wire.CodeSameKey, "%s", theirs.Location()):
	default: // it is told the next time
	}
	return wire.NewRefuse(wire.CodeSameKey, "%s", s.theirs.Location())
}

// said is what the neighbour has said of itself, sealed; nil when the link has just ended.
func (l *link) said() []byte {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session == nil {
		return nil
	}
	return l.session.theirs.Signed
}

// hasTwin reads the proof that a later agent has this one's key: what that one says of itself. Without it anybody could
// make this peer retire.
func (m *Mesh) hasTwin(p *transport.Stream) bool {
	p.Restrict(0) // the handshake is over
	proof, err := transport.Expect[wire.Announce](p)
	if err != nil {
		return false
	}
	twin, err := identity.Open(m.host.Format, proof.Member)
	return err == nil && twin.ID == m.host.ID() && twin.Incarnation > m.voice.Latest().Incarnation
}

// sameKeyKey is the key under which news of one other agent replace each other.
type sameKeyKey struct{ other string }

// sameKey reports that another agent uses this peer's identity. The earlier of the two retires.
func (m *Mesh) sameKey(by, other string, earlier bool) {
	m.queue.replace(sameKeyKey{other}, func(Event) Event { return SameKey{Other: other, By: by, Earlier: earlier} })
	m.host.Log.Info("another agent uses this identity", zap.String("other", other), zap.String("by", by))
	if !earlier {
		return
	}
	m.offences.retire(time.Now().Add(retirement))
	m.host.Go(func() { // not waited for: the caller may be a stream of one of them
		for _, id := range m.host.Network().Peers() {
			m.host.Disconnect(id)
		}
	})
}
