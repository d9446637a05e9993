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

func (m *Service) startDetector() {
	d := &detector{service: m, random: seed.Stream(0, "lost", m.host.ID().String()), lastRedial: time.Now()}
	m.host.Every(m.host.Timing.Heartbeat, d.tick)
}

func (d *detector) tick(now time.Time) {
	m := d.service
	for _, suspect := range m.roster.untold() {
		m.bulletin.send(wire.Announce{Member: suspect.Signed, Age: now.Sub(suspect.heard), Doubt: true})
	}
	d.expire(now)
	if now.Sub(d.lastRedial) >= m.bulletin.period() {
		d.lastRedial = now
		d.redial(now)
	}
}

func (d *detector) expire(now time.Time) {
	m := d.service
	after := silences{most: silentPeriods * m.bulletin.period(), doubted: m.host.Timing.DeadAfter}
	expired := m.roster.expire(now, after, m.config.Linked())
	if len(expired) == 0 {
		return
	}
	for _, member := range expired {
		if member.Verified {
			d.expired = append(d.expired, expiredMember{member, now})
		}
	}
	d.expired = d.expired[max(0, len(d.expired)-maxExpired):]
	m.config.OnChange()
}

// redial tries to join through a random expired member, unless an attempt is in progress.
func (d *detector) redial(now time.Time) {
	live := map[peer.ID]bool{}
	for _, member := range d.service.Members() {
		live[member.ID] = true
	}
	d.expired = slices.DeleteFunc(d.expired, func(e expiredMember) bool {
		return live[e.ID] || now.Sub(e.since) >= addressLife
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
