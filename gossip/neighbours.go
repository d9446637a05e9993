package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// framesProtocol is the stream on which neighbours exchange messages. The number in a protocol ID versions only the
// handshake. The wire version is compared in the hello, where a mismatch can be explained to the user.
const framesProtocol protocol.ID = "/starling/1/frames"

// SetNeighbours sets the peers to keep links with and closes all other links. epoch is the fingerprint of the
// member list from which they were chosen. An invalid peer ID, or this peer's own, is an error.
func (m *Mesh) SetNeighbours(epoch uint64, peers []consensus.Peer) error {
	wanted := map[peer.ID]bool{}
	for _, p := range peers {
		id, err := peer.Decode(string(p))
		if err != nil {
			return fmt.Errorf("neighbour %q is not a peer id: %w", p, err)
		}
		if id == m.host.ID() {
			return fmt.Errorf("neighbour %s is this peer itself", p)
		}
		wanted[id] = true
	}
	for _, old := range m.rewire(epoch, wanted) {
		m.host.ConnManager().Unprotect(old.id, "neighbour")
		old.close()
	}
	return nil
}

// rewire starts the missing links, and removes and returns the unwanted ones.
func (m *Mesh) rewire(epoch uint64, wanted map[peer.ID]bool) (unwanted []*link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.admission.Epoch.Store(epoch)
	for id, l := range m.links {
		if !wanted[id] {
			delete(m.links, id)
			unwanted = append(unwanted, l)
		}
	}
	for id := range wanted {
		if m.links[id] == nil {
			l := m.newLink(id)
			if m.host.Go(l.run) {
				m.links[id] = l
				m.host.ConnManager().Protect(id, "neighbour")
			}
		}
	}
	return unwanted
}

func (m *Mesh) link(id peer.ID) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.links[id]
}

// Send queues a message for a neighbour. If replace is set, an estimate may be dropped in favour of a newer one.
func (m *Mesh) Send(to consensus.Peer, message consensus.Message, replace bool) {
	id, err := peer.Decode(string(to))
	if err == nil {
		if l := m.link(id); l != nil {
			l.send(message, replace)
			return
		}
	}
	m.undelivered(to, newOutgoing(message, replace), LinkDown)
}

// Recycle lets the mesh overwrite the Data of a received fragment with a later one, which saves an allocation. It is
// optional. Call it at most once per message, after the last use of the data.
func (m *Mesh) Recycle(data []byte) { m.host.Buffers.Put(data) }

// Buffer returns an empty buffer with room for n bytes, which may have been recycled. It is safe for concurrent use.
func (m *Mesh) Buffer(n int) []byte { return m.host.Buffers.Get(n) }

// RecycleEstimate is like Recycle for the Params and the Frame of a received estimate. It suits
// consensus.Config.Recycle.
func (m *Mesh) RecycleEstimate(e consensus.Estimate) { m.host.Buffers.PutEstimate(e) }

// Expel bans a neighbour and ends its link. Use it for messages that are well-formed but harmful, which the mesh
// cannot detect itself.
func (m *Mesh) Expel(neighbour consensus.Peer, detail string) {
	if id, err := peer.Decode(string(neighbour)); err == nil {
		m.admission.Ban(id, detail)
	}
}

// Throttle limits every link stream, including heartbeats, to rate bytes per second. Testnets use it to simulate a
// slowloris attack. 0 removes the throttle.
func (m *Mesh) Throttle(rate int) { m.host.ThrottleRate.Store(int64(rate)) }

// filterNeighbour is the admission.Filter of the frames protocol.
func (m *Mesh) filterNeighbour(remote identity.Record) (*wire.Refuse, []byte) {
	l := m.link(remote.ID)
	if l == nil {
		return &wire.Refuse{Code: wire.CodeNotNeighbour, Text: "not yet a neighbour according to my member list"}, nil
	}
	return l.refuseDuplicate(remote)
}

// onFrames serves the inbound stream of a session.
func (m *Mesh) onFrames(stream *transport.Stream, remote identity.Record) {
	l := m.link(stream.Peer())
	if l == nil || !m.admission.Allow(l.id, m.admission.Limits.Links) || !m.queue.awaitCapacity() ||
		m.admission.Banned(l.id) { // the ban may have begun since the handshake, while awaitCapacity blocked
		stream.Reset()
		return
	}
	s := l.attach(inbound, stream, remote)
	if s == nil {
		stream.Reset()
		return
	}
	transport.Signal(l.wake)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { s.writeControl(stream) })
	s.readBulk(stream)
}

// wakeLink ends the back-off of the link to a peer, if there is one.
func (m *Mesh) wakeLink(id peer.ID) {
	if l := m.link(id); l != nil {
		transport.Signal(l.wake)
	}
}

// onAlive redials a disconnected neighbour as soon as it announces itself.
func (m *Mesh) onAlive(id peer.ID) {
	if !m.host.Connected(id) {
		m.wakeLink(id)
	}
}

func (m *Mesh) onBan(id peer.ID, why wire.Refuse) {
	if l := m.link(id); l != nil {
		l.expel(why)
	}
}

// linked returns the peers whose links are up.
func (m *Mesh) linked() map[consensus.Peer]bool {
	up := map[consensus.Peer]bool{}
	for _, n := range m.neighbours() {
		up[n.Peer] = true
	}
	return up
}

func (m *Mesh) allLinks() []*link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.links))
}

func (m *Mesh) neighbours() []Neighbour {
	var up []Neighbour
	for _, l := range m.allLinks() {
		if n, ok := l.neighbour(); ok {
			up = append(up, n)
		}
	}
	slices.SortFunc(up, func(a, b Neighbour) int { return cmp.Compare(a.Peer, b.Peer) })
	return up
}
