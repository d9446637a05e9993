package admission

import (
	"maps"
	"math"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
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
