package membership

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
)

// book remembers the verified members, also across restarts, and redials those that are gone. That rejoins a run whose
// contacts have left, and heals a partition.
type book struct {
	service   *Service
	consulted chan struct{} // closed when a member from the file has answered, or all have failed
	consult   func()

	mu       sync.Mutex
	members  map[peer.ID]*remembered
	dialling int
	redialed time.Time // when a member was last dialled
}

type remembered struct {
	peer.AddrInfo
	dialled  ma.Multiaddr // where this peer last reached it, which it may not know itself
	seen     time.Time    // when it was last a member, or when the file was read
	tried    time.Time    // zero: due at once
	live     bool
	left     bool // it said goodbye
	dialling bool
}

const (
	// maxRemembered bounds the members of a book.
	maxRemembered = 256
	// maxRedials bounds concurrent dials.
	maxRedials = 32
)

func newBook(s *Service) *book {
	b := &book{service: s, members: map[peer.ID]*remembered{}, consulted: make(chan struct{})}
	b.consult = sync.OnceFunc(func() { close(b.consulted) })
	return b
}

// start reads the file, if there is one, and keeps it up to date.
func (b *book) start() {
	h, path, saved := b.service.host, b.service.config.Book, ""
	if path != "" {
		stored, err := ReadBook(path, h.Format.Run)
		if err != nil {
			h.Log.Warn("cannot read the address book", zap.Error(err))
		}
		for i, info := range stored {
			if info.ID != h.ID() && b.service.admission.Permits(info.ID) {
				b.members[info.ID] = &remembered{AddrInfo: info, seen: time.Now().Add(-time.Duration(i) * time.Millisecond)}
			}
		}
		saved = formatBook(b.list(), h.Format.Run)
	}
	b.redial(time.Now())
	changed := h.Changed()
	warn := sync.OnceFunc(func() {
		h.Log.Warn("cannot write the address book; set network.address_book to a writable file", zap.String("file", path))
	})
	var listed []peer.AddrInfo
	h.Every(h.Timing.Heartbeat, func(now time.Time) {
		renew := changed != h.Changed()
		changed = h.Changed()
		b.update(now, renew)
		b.redial(now)
		if path == "" {
			return
		}
		before := listed
		if listed = b.list(); before != nil && slices.EqualFunc(listed, before, sameAddrs) {
			return
		}
		if text := formatBook(listed, h.Format.Run); text != saved {
			if saved = text; writeBook(path, text) != nil {
				warn()
			}
		}
	})
}

func sameAddrs(a, b peer.AddrInfo) bool {
	return a.ID == b.ID && slices.EqualFunc(a.Addrs, b.Addrs, ma.Multiaddr.Equal)
}

// update copies the live members. With renew, the others become due at once.
func (b *book) update(now time.Time, renew bool) {
	left, _ := b.service.table.excluded()
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, m := range b.members {
		if m.live {
			m.live, m.left = false, false
			for _, p := range left {
				m.left = m.left || string(p) == id.String()
			}
		}
		if renew {
			m.tried = time.Time{}
		}
	}
	for _, r := range b.service.Members() {
		m := b.members[r.ID]
		if r.ID == b.service.host.ID() || m == nil && !r.Verified {
			continue
		}
		if m == nil {
			m = &remembered{}
			b.members[r.ID] = m
		}
		if addr := b.dialledAt(r.ID); addr != nil {
			m.dialled = addr
		}
		m.AddrInfo, m.seen, m.tried, m.live = r.AddrInfo(), now, now, true
		if m.dialled != nil && !ma.Contains(m.Addrs, m.dialled) {
			m.Addrs = append([]ma.Multiaddr{m.dialled}, m.Addrs...)
		}
	}
	for _, m := range b.sorted()[min(len(b.members), maxRemembered):] {
		delete(b.members, m.ID)
	}
}

// dialledAt returns the TCP address at which this peer has connected to a member, or nil.
func (b *book) dialledAt(id peer.ID) ma.Multiaddr {
	for _, c := range b.service.host.Network().ConnsToPeer(id) {
		addr := c.RemoteMultiaddr()
		if c.Stat().Direction == network.DirOutbound && !transport.IsRelayed(addr) && !transport.IsQUIC(addr) {
			return addr
		}
	}
	return nil
}

// sorted returns the members, those seen last first.
func (b *book) sorted() []*remembered {
	return slices.SortedFunc(maps.Values(b.members), func(x, y *remembered) int {
		return cmp.Or(y.seen.Compare(x.seen), cmp.Compare(x.ID, y.ID))
	})
}

// list returns the addresses of the members, those seen last first.
func (b *book) list() []peer.AddrInfo {
	b.mu.Lock()
	defer b.mu.Unlock()
	var all []peer.AddrInfo
	for _, m := range b.sorted() {
		all = append(all, m.AddrInfo)
	}
	return all
}

// redial dials the members that are due. A peer without other members tries all that it knows. Otherwise it dials one
// per announcement period, of those that went silent in the last hour.
func (b *book) redial(now time.Time) {
	s := b.service
	// A duplicate that dialled all members at once would disturb every connection of the agent that replaced it.
	alone := s.table.size() == 1 && !s.admission.Withdrawn()
	b.mu.Lock()
	defer b.mu.Unlock()
	due := b.sorted()
	slices.SortStableFunc(due, func(x, y *remembered) int { return x.tried.Compare(y.tried) })
	for _, m := range due {
		switch {
		case m.live || m.dialling || b.dialling >= maxRedials:
			continue
		case m.tried.IsZero(), alone && now.Sub(m.tried) >= s.host.RetryDelay(m.seen):
		case m.left || now.Sub(m.seen) >= verifiedAddrTTL || now.Sub(b.redialed) < s.control.period():
			continue
		}
		info := m.AddrInfo
		if s.host.Go(func() { b.onRedialled(m, s.join(info)) }) {
			m.dialling, m.tried, b.redialed = true, now, now
			b.dialling++
		}
	}
	if b.dialling == 0 {
		b.consult()
	}
}

// onRedialled forgets a member that now belongs to another run. Other errors are expected.
func (b *book) onRedialled(m *remembered, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m.dialling = false
	if refusal, ok := errors.AsType[*transport.Refusal](err); ok && !refusal.Code.Temporary() {
		delete(b.members, m.ID)
	}
	if b.dialling--; err == nil || b.dialling == 0 {
		b.consult()
	}
}

// Reachable returns one address for each live member that accepts connections, as far as this peer knows: the one that
// it has dialled, or else a public IPv4 address that the member announces.
func (s *Service) Reachable() []peer.AddrInfo {
	b := s.book
	b.mu.Lock()
	defer b.mu.Unlock()
	var all []peer.AddrInfo
	for _, m := range b.sorted() {
		i := slices.IndexFunc(m.Addrs, func(a ma.Multiaddr) bool {
			return a.Equal(m.dialled) || transport.IsPublic(a) && a[0].Code() == ma.P_IP4
		})
		if m.live && i >= 0 {
			all = append(all, peer.AddrInfo{ID: m.ID, Addrs: m.Addrs[i : i+1]})
		}
	}
	return all
}
