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
	// Details and ForwardedDetails are Messages and Forwarded for the details topic, on which a peer sends one
	// message per announcement.
	Details, ForwardedDetails *RateLimit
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
		Forwarded:  NewRateLimit("messages from unverified members", period/40, 4*messageBurst),
		Details:    NewRateLimit("details", t.AnnounceEvery/2, restartBurst),

		ForwardedDetails: NewRateLimit("details of unverified members", period/20, messageBurst),
	}
}

// Allow consumes one token from the peer's rate limit and reports whether one was available. If not, it records a
// violation.
func (c *Controller) Allow(id peer.ID, r *RateLimit) bool {
	if r.AllowAt(id, time.Now()) {
		return true
	}
	c.ReportRate(id, "too many "+r.what+": some are ignored")
	return false
}

// ReportRate records that a peer exceeded a rate limit. There is no penalty, because a misconfigured honest peer
// can do so too.
func (c *Controller) ReportRate(id peer.ID, what string) {
	if count := c.violations.add(id, what, time.Now()); count > 0 {
		c.Reject(id, wire.Rate, what, count)
	}
}

// RateLimit keeps one token bucket per peer for one kind of event.
type RateLimit struct {
	what  string // plural name of the event, for reports
	every time.Duration
	burst int

	mu    sync.Mutex
	peers map[peer.ID]*rate.Limiter
}

// NewRateLimit allows each peer one event per interval, with bursts. what names the events in reports.
func NewRateLimit(what string, every time.Duration, burst int) *RateLimit {
	return &RateLimit{what: what, every: every, burst: burst, peers: map[peer.ID]*rate.Limiter{}}
}

// AllowAt consumes one of a peer's tokens and reports whether one was available.
func (r *RateLimit) AllowAt(id peer.ID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	prune(r.peers, func(l *rate.Limiter) bool { return l.TokensAt(now) >= float64(r.burst) })
	l := r.peers[id]
	if l == nil {
		l = rate.NewLimiter(rate.Every(r.every), r.burst)
		r.peers[id] = l
	}
	return l.AllowN(now, 1)
}

// rateViolations aggregates violations, which may occur thousands of times a second. The first of each kind is
// reported at once, later ones periodically with a count.
type rateViolations struct {
	mu    sync.Mutex
	kinds map[violationKey]violationCount
}

type violationKey struct {
	peer peer.ID
	what string
}

type violationCount struct {
	count    int // since the last report
	reported time.Time
}

// reportInterval is the minimum time between reports for one peer and limit.
const reportInterval = time.Minute

func newRateViolations() *rateViolations {
	return &rateViolations{kinds: map[violationKey]violationCount{}}
}

// add counts a violation. It returns the count since the last report if a report is due, and otherwise 0.
func (v *rateViolations) add(id peer.ID, what string, now time.Time) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.kinds) >= maxTrackedPeers {
		clear(v.kinds)
	}
	kind := violationKey{id, what}
	t := v.kinds[kind]
	t.count++
	if now.Sub(t.reported) < reportInterval {
		v.kinds[kind] = t
		return 0
	}
	v.kinds[kind] = violationCount{reported: now}
	return t.count
}
