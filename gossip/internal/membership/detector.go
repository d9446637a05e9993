package membership

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/wire"
)

// detector is the failure detector. Once per heartbeat it publishes a suspicion of each member whose link broke, and
// expires the members that stay silent. One broken link removes no member: the suspect receives the suspicion from
// another peer and refutes it with a newer record.
//
// Once per announcement period it also redials one expired member. This heals a partition even if the contacts that
// joined its two sides are gone.
type detector struct {
	service    *Service
	random     *rand.Rand
	expired    []expiredMember // verified ones only, oldest first
	lastRedial time.Time
	redialling atomic.Bool
}

type expiredMember struct {
	identity.Record
	since time.Time
}

// maxExpired bounds the members remembered for redialling.
const maxExpired = 256

func (s *Service) startDetector() {
	d := &detector{service: s, random: seed.Stream(0, "lost", s.host.ID().String()), lastRedial: time.Now()}
	s.host.Every(s.host.Timing.Heartbeat, d.tick)
}

func (d *detector) tick(now time.Time) {
	s := d.service
	for _, suspect := range s.table.takeSuspicions() {
		s.control.send(wire.Announce{Member: suspect.Signed, Age: now.Sub(suspect.lastSeen), Doubt: true})
	}
	d.expire(now)
	if now.Sub(d.lastRedial) >= s.control.period() {
		d.lastRedial = now
		d.redial(now)
	}
}

func (d *detector) expire(now time.Time) {
	s := d.service
	after := timeouts{silent: silentPeriods * s.control.period(), suspected: s.host.Timing.DeadAfter}
	expired := s.table.expire(now, after, s.config.Linked())
	if len(expired) == 0 {
		return
	}
	for _, member := range expired {
		if member.Verified {
			d.expired = append(d.expired, expiredMember{member, now})
		}
	}
	d.expired = d.expired[max(0, len(d.expired)-maxExpired):]
	s.config.OnChange()
}

// redial tries to join through a random expired member, unless an attempt is in progress.
func (d *detector) redial(now time.Time) {
	live := map[peer.ID]bool{}
	for _, member := range d.service.Members() {
		live[member.ID] = true
	}
	d.expired = slices.DeleteFunc(d.expired, func(e expiredMember) bool {
		return live[e.ID] || now.Sub(e.since) >= verifiedAddrTTL
	})
	if len(d.expired) == 0 || d.redialling.Swap(true) {
		return
	}
	info := d.expired[d.random.IntN(len(d.expired))].AddrInfo()
	d.service.host.Go(func() {
		defer d.redialling.Store(false)
		d.service.join(info) //nolint:errcheck // an expired member is expected to be unreachable
	})
}
