package gossip

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/wire"
)

// guard watches over the list of members. Once a heartbeat it asks for a sign of life of those whose link
// broke here, and drops those that gave none; once a period it looks for one that was dropped.
//
// Nobody is dropped because one peer has lost it: the member hears that it is missed from whoever it still
// reaches, and says something newer.
func (c *bulletin) guard() {
	heartbeat := time.NewTicker(c.mesh.host.Timing.Heartbeat)
	defer heartbeat.Stop()
	sought := time.Now()
	for {
		select {
		case <-c.mesh.host.Context().Done():
			return
		case now := <-heartbeat.C:
			for _, missed := range c.mesh.roster.untold() {
				c.send(wire.Announce{Member: missed.Signed, Age: now.Sub(missed.heard), Doubt: true})
			}
			c.expire(now)
			if now.Sub(sought) >= c.period() {
				sought = now
				c.lost.seek(now)
			}
		}
	}
}

// expire drops members that fell silent.
func (c *bulletin) expire(now time.Time) {
	up := map[consensus.Peer]bool{}
	for _, n := range c.mesh.neighbours() {
		up[n.Peer] = true
	}
	after := silences{most: silentPeriods * c.period(), doubted: c.mesh.host.Timing.DeadAfter}
	expired := c.mesh.roster.expire(now, after, up)
	if len(expired) == 0 {
		return
	}
	c.lost.add(slices.DeleteFunc(expired, func(m Member) bool { return !c.mesh.roster.hasMet(m.Peer) }), now)
	c.mesh.membersChanged()
}

// lost are members that fell silent. The network may have parted, and whoever knew the way to the other side may
// be gone by the time it heals: so every peer tries one of them now and then.
type lost struct {
	mesh    *Mesh
	random  *rand.Rand
	members []missing
	seeking chan struct{} // closed when the attempt under way is over; nil: there was none
}

type missing struct {
	Member
	since time.Time
}

// Bounds of the search.
const (
	mostLost = 256
	lostLife = addressLife
)

func (l *lost) add(members []Member, now time.Time) {
	for _, m := range members {
		l.members = append(l.members, missing{m, now})
	}
	l.members = l.members[max(0, len(l.members)-mostLost):]
}

// seek tries to reach one of them, unless an attempt is under way.
func (l *lost) seek(now time.Time) {
	if l.seeking != nil {
		select {
		case <-l.seeking:
		default:
			return
		}
	}
	l.forget(now)
	if len(l.members) == 0 {
		return
	}
	info, err := l.members[l.random.IntN(len(l.members))].info()
	if err != nil {
		return
	}
	over := make(chan struct{})
	l.seeking = over
	l.mesh.host.Go(func() {
		defer close(over)
		l.mesh.newContact(info).reach() //nolint:errcheck // it is lost: no answer is what is expected
	})
}

// forget drops those that are back, and those that were not found for long.
func (l *lost) forget(now time.Time) {
	back := map[consensus.Peer]bool{}
	for _, m := range l.mesh.Members() {
		back[m.Peer] = true
	}
	var left []missing
	for _, m := range l.members {
		if !back[m.Peer] && now.Sub(m.since) < lostLife {
			left = append(left, m)
		}
	}
	l.members = left
}

func (m Member) info() (peer.AddrInfo, error) {
	id, err := peer.Decode(string(m.Peer))
	info := peer.AddrInfo{ID: id}
	for _, addr := range m.Addrs {
		if parsed, err := ma.NewMultiaddr(addr); err == nil {
			info.Addrs = append(info.Addrs, parsed)
		}
	}
	return info, err
}
