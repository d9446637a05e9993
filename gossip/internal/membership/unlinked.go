package membership

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// prober finds the members that are alive but to which this peer cannot connect. This peer lists them in its record,
// so that all members route the graph around those edges, and keeps dialling them. It also dials the members that
// list this peer, because a connection may be possible in this direction only.
type prober struct {
	service  *Service
	unlinked map[peer.ID]bool
	tried    map[peer.ID]time.Time
	slots    chan struct{}
}

func (s *Service) startProber() {
	p := &prober{service: s, slots: make(chan struct{}, maxProbes)}
	s.host.Every(s.host.Timing.Heartbeat, p.tick)
}

func (p *prober) tick(now time.Time) {
	h, self := p.service.host, wire.ShortID(p.service.table.self)
	unlinked, tried := map[peer.ID]bool{}, map[peer.ID]time.Time{}
	var ids []uint32
	for _, e := range p.service.table.sorted(func(e *entry) bool { return e.removed.IsZero() }) {
		if e.ID == h.ID() || h.Connected(e.ID) {
			continue
		}
		failure, failed := h.Failure(e.ID)
		failed = failed && (p.unlinked[e.ID] || !failure.Last.Before(e.since)) // not only while it was gone
		if !failed && !slices.Contains(e.Unlinked, self) || len(tried) == identity.MaxUnlinked {
			continue
		}
		since := e.since
		if failed && failure.Since.After(since) {
			since = failure.Since
		}
		// The member must have announced itself well after the dials began to fail, or it may be dead.
		alive := e.lastSeen.Sub(since) >= h.Timing.Handshake/2
		if p.unlinked[e.ID] || failed && alive && now.Sub(since) >= h.Timing.Handshake {
			unlinked[e.ID], ids = true, append(ids, wire.ShortID(e.Peer))
		}
		tried[e.ID] = p.tried[e.ID]
		if now.Sub(tried[e.ID]) >= h.RetryDelay(since) && p.probe(e.AddrInfo()) {
			tried[e.ID] = now
		}
	}
	p.unlinked, p.tried = unlinked, tried
	p.service.config.Signer.SetUnlinked(ids)
	p.service.Refresh()
}

// probe dials a member in the background, and reports whether a slot was free.
func (p *prober) probe(info peer.AddrInfo) bool {
	select {
	case p.slots <- struct{}{}:
	default:
		return false
	}
	return p.service.host.Go(func() {
		p.service.Greet(info) //nolint:errcheck // the host records the failure
		<-p.slots
	})
}

// Refresh announces this peer early if its addresses or its unlinked members have changed.
func (s *Service) Refresh() {
	if s.config.Fixed || !s.config.Signer.Outdated() {
		return
	}
	self, err := s.config.Signer.Next(false) // for the next handshake
	if err == nil {
		s.learnSelf(self)
		transport.Signal(s.requested)
	}
}

func (s *Service) learnSelf(self identity.Record) {
	if self.Verified = true; !self.Leaving && s.table.mergeDirect(self, time.Now()) {
		s.config.OnChange()
	}
}
