package admission

import (
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/zap"

	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

const (
	// BanScore is the penalty score at which a peer is banned: ten invalid packets at once, or one every four
	// seconds.
	BanScore = 10.0
	// scoreHalfLife is the half-life of a penalty score.
	scoreHalfLife = 30 * time.Second
	// maxTrackedPeers bounds each per-peer map of scores, rate limits and violations.
	maxTrackedPeers = 4096
)

// banList scores invalid packets and bans peers temporarily. Each further ban is twice as long, up to a limit, and
// past bans are forgotten over time.
type banList struct {
	firstBan time.Duration // duration of a peer's first ban

	mu             sync.Mutex
	scores         map[peer.ID]score
	suspendedUntil time.Time // until then, every peer is treated as banned
}

const (
	// maxBanDoublings limits a ban to about an hour if the first lasts a minute.
	maxBanDoublings = 6
	// banDecay is the time, in multiples of firstBan, after which one past ban is forgotten.
	banDecay = 10
)

type score struct {
	value float64
	at    time.Time
	bans  int       // past bans, as of until
	until time.Time // end of the latest ban
}

func newBanList(ban time.Duration) *banList {
	return &banList{firstBan: ban, scores: map[peer.ID]score{}}
}

// add raises a peer's score and reports whether the peer is banned. duration is non-zero if the ban starts now.
func (b *banList) add(id peer.ID, weight float64, now time.Time) (banned bool, duration time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	prune(b.scores, func(s score) bool { return s.decayed(now) < 0.5 && !s.until.After(now) && b.priorBans(s, now) == 0 })
	s := b.scores[id]
	if s.until.After(now) {
		return true, 0
	}
	s.value, s.at = s.decayed(now)+weight, now
	if s.value >= BanScore {
		s.bans = b.priorBans(s, now)
		duration = b.firstBan << min(s.bans, maxBanDoublings)
		s.until, s.value, s.bans = now.Add(duration), BanScore/2, s.bans+1
	}
	b.scores[id] = s
	return duration > 0, duration
}

// priorBans returns the number of past bans that still count.
func (b *banList) priorBans(s score, now time.Time) int {
	if s.bans == 0 {
		return 0
	}
	return max(0, min(s.bans, maxBanDoublings+1)-int(now.Sub(s.until)/(banDecay*b.firstBan)))
}

func (s score) decayed(now time.Time) float64 {
	return s.value * math.Exp2(-now.Sub(s.at).Seconds()/scoreHalfLife.Seconds())
}

// prune drops the idle entries of a full map. If the map is still full it drops all, to bound memory.
func prune[V any](peers map[peer.ID]V, idle func(V) bool) {
	if len(peers) >= maxTrackedPeers {
		maps.DeleteFunc(peers, func(_ peer.ID, v V) bool { return idle(v) })
	}
	if len(peers) >= maxTrackedPeers {
		clear(peers)
	}
}

func (b *banList) banned(id peer.ID, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.suspendedUntil.After(now) || b.scores[id].until.After(now)
}

// suspend refuses all peers until the given time.
func (b *banList) suspend(until time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.suspendedUntil = until
}

// ReportError handles an error from a handshake or stream: it reports permanent refusals, penalises invalid
// packets, acts on a duplicate identity and logs network errors. It ignores temporary refusals.
func (c *Controller) ReportError(id peer.ID, err error) {
	var refuse *transport.Refusal
	var bad *wire.Error
	switch {
	case errors.As(err, &refuse) && refuse.Code == wire.CodeSameKey:
		if refuse.Proved {
			c.withdraw(refuse)
		} else if refuse.By != "" {
			c.Penalise(id, &wire.Error{Reason: wire.Token, Detail: "no proof that another agent uses this identity", Lost: true})
		}
	case errors.As(err, &refuse):
		if !refuse.Code.Temporary() {
			c.Reject(id, refuse.Code.Reason(), refuse.Error(), 1)
		}
	case errors.As(err, &bad):
		c.Penalise(id, bad)
	default:
		c.host.Log.Debug("handshake interrupted", zap.Stringer("peer", id), zap.Error(err))
	}
}

// Penalties for one invalid packet.
const (
	minorPenalty = 1.0
	majorPenalty = 4.0 // the packet made the stream unusable
)

// Penalise reports an invalid packet and raises its sender's score. It returns true if the sender is banned.
func (c *Controller) Penalise(id peer.ID, bad *wire.Error) bool {
	c.Reject(id, bad.Reason, bad.Detail, 1)
	weight := minorPenalty
	if bad.Lost {
		weight = majorPenalty
	}
	return c.addPenalty(id, weight, "too many bad packets, the last: "+bad.Error())
}

// Ban bans a peer regardless of its score.
func (c *Controller) Ban(id peer.ID, detail string) { c.addPenalty(id, BanScore, detail) }

// Banned reports whether connections with a peer are currently refused.
func (c *Controller) Banned(id peer.ID) bool { return c.Gater.bans.banned(id, time.Now()) }

// addPenalty raises a peer's score and reports whether it is banned. It notifies and disconnects a newly banned peer.
func (c *Controller) addPenalty(id peer.ID, weight float64, detail string) bool {
	banned, length := c.Gater.bans.add(id, weight, time.Now())
	if length == 0 {
		return banned
	}
	c.host.Log.Warn("peer banned", zap.Stringer("peer", id), zap.Duration("for", length), zap.String("after", detail))
	why := wire.NewRefuse(wire.CodeBanned, "banned for %v after %s", length, detail)
	c.host.Go(func() { // asynchronous: the caller may be serving this connection
		c.config.OnBan(id, *why)
		c.host.Disconnect(id)
	})
	return true
}

// Reject counts, logs and reports refused packets or handshakes. It does not penalise the peer.
func (c *Controller) Reject(id peer.ID, reason wire.Reason, detail string, count int) {
	c.CountRejected(reason, count)
	c.config.OnReject(id, reason, detail, count)
	c.host.Log.Info("rejected",
		zap.Stringer("peer", id), zap.String("reason", string(reason)), zap.String("detail", detail))
}

// CountRejected adds to the totals of Rejected without reporting a peer.
func (c *Controller) CountRejected(reason wire.Reason, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rejected[reason] += int64(count)
}

// Rejected returns the number of rejections for every reason.
func (c *Controller) Rejected() map[wire.Reason]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.rejected)
}
