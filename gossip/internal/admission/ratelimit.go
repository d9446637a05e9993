package admission

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// Limits are the per-peer rate limits of a mesh. Each is a multiple of what an honest peer with the same Timing needs.
type Limits struct {
	// Handshakes limits inbound streams. A peer retries each of its two streams at most once per RetryMin.
	Handshakes *RateLimit
	// Links limits how often a link comes up, which costs one estimate each time.
	Links *RateLimit
	// Joins limits how often a peer becomes a member, which makes every member recompute the graph.
	Joins *RateLimit
	// Messages limits an author on the control topic, where each message reaches every member. A peer sends at most
	// three per Heartbeat or AnnounceEvery, whichever is shorter, and a few more when it suspects neighbours.
	Messages *RateLimit
	// Forwarded limits the messages of unverified members that one peer forwards. It allows the total rate of a
	// mesh of any size: one announcement and three summaries per 100 ms.
	Forwarded *RateLimit
}

const (
	messageBurst = 64
	restartBurst = 32 // allows for a crash loop
)

// NewLimits derives the rate limits from a mesh's timing.
func NewLimits(t transport.Timing) Limits {
	period := min(t.Heartbeat, t.AnnounceEvery)
	return Limits{
		Handshakes: NewRateLimit("handshakes", t.RetryMin/8, transport.MaxPeerStreams),
		Links:      NewRateLimit("links", 2*t.Heartbeat, restartBurst),
		Joins:      NewRateLimit("joins", 3*t.AnnounceEvery, restartBurst),
		Messages:   NewRateLimit("announcements", period/10, messageBurst),
		Forwarded:  NewRateLimit("messages of members that this peer has not met", period/40, 4*messageBurst),
	}
}

// Allow takes one from the budget of a peer and tells whether that was possible.
func (c *Controller) Allow(id peer.ID, r *RateLimit) bool {
	if r.AllowAt(id, time.Now()) {
		return true
	}
	c.ReportRate(id, "too many "+r.what+": some are ignored")
	return false
}

// ReportRate notes that a peer did more than its share. It is no offence: an honest peer with a wrong
// configuration may do it.
func (c *Controller) ReportRate(id peer.ID, what string) {
	if count := c.violations.add(id, what, time.Now()); count > 0 {
		c.Reject(id, wire.Rate, what, count)
	}
}

// budget is how often each peer may do something that costs this one or everybody.
type RateLimit struct {
	what  string // for people: what there was too much of
	every time.Duration
	burst int

	mu    sync.Mutex
	peers map[peer.ID]*rate.Limiter
}

// NewRateLimit allows each peer one event per interval, with bursts. what names the events in reports.
func NewRateLimit(what string, every time.Duration, burst int) *RateLimit {
	return &RateLimit{what: what, every: every, burst: burst, peers: map[peer.ID]*rate.Limiter{}}
}

// allows takes one from the budget of a peer, unless it is spent.
func (r *RateLimit) AllowAt(id peer.ID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.peers) >= maxTrackedPeers {
		r.prune(now)
	}
	l := r.peers[id]
	if l == nil {
		l = rate.NewLimiter(rate.Every(r.every), r.burst)
		r.peers[id] = l
	}
	return l.AllowN(now, 1)
}

// prune drops the budgets that are whole again, or all when none is: the memory is bounded.
func (r *RateLimit) prune(now time.Time) {
	for id, l := range r.peers {
		if l.TokensAt(now) >= float64(r.burst) {
			delete(r.peers, id)
		}
	}
	if len(r.peers) >= maxTrackedPeers {
		clear(r.peers)
	}
}

// rateViolations gathers what peers did more often than their budgets allow. It may happen thousands of times a
// second, so each kind is told at once and then once in a while, with its count.
type rateViolations struct {
	mu    sync.Mutex
	kinds map[violationKey]*violationCount
}

type violationKey struct {
	peer peer.ID
	what string
}

type violationCount struct {
	count    int // not told yet
	reported time.Time
}

// reportInterval is the time between two reports of one kind.
const reportInterval = time.Minute

func newRateViolations() *rateViolations {
	return &rateViolations{kinds: map[violationKey]*violationCount{}}
}

// add counts one, and returns how many there were since the last report; 0 when it is not time for one.
func (v *rateViolations) add(id peer.ID, what string, now time.Time) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.kinds) >= maxTrackedPeers {
		clear(v.kinds)
	}
	kind := violationKey{id, what}
	t := v.kinds[kind]
	if t == nil {
		t = &violationCount{}
		v.kinds[kind] = t
	}
	t.count++
	if now.Sub(t.reported) < reportInterval {
		return 0
	}
	count := t.count
	t.count, t.reported = 0, now
	return count
}
