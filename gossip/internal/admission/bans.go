package admission

import (
	"math"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// tolerance is the score from which a peer is banned: ten bad packets at once, or a steady one
	// every four seconds.
	BanScore = 10.0
	// scoreHalfLife is the time in which a score halves.
	scoreHalfLife = 30 * time.Second
	// maxTrackedPeers bounds the memory of scores.
	maxTrackedPeers = 4096
)

// banList keeps the scores of peers that sent bad packets, and bans those with too many. A ban ends by itself.
// One that follows another is twice as long, up to a bound, and good conduct makes up for earlier ones.
type banList struct {
	firstBan time.Duration // the first

	mu             sync.Mutex
	scores         map[peer.ID]score
	suspendedUntil time.Time // nobody is let in or dialled until then
}

const (
	// maxBanDoublings is the most doublings: an hour for a first ban of a minute.
	maxBanDoublings = 6
	// banDecay is the time of good conduct, in first bans, that makes up for one earlier ban.
	banDecay = 10
)

type score struct {
	value float64
	at    time.Time
	bans  int       // not made up for at until
	until time.Time // of the last ban
}

func newBanList(ban time.Duration) *banList {
	return &banList{firstBan: ban, scores: map[peer.ID]score{}}
}

// add raises the score of a peer. It tells whether the peer is banned, and for how long if that begins now.
func (b *banList) add(id peer.ID, weight float64, now time.Time) (banned bool, duration time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.scores) >= maxTrackedPeers {
		b.prune(now)
	}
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

// priorBans is how many bans a peer has not made up for.
func (b *banList) priorBans(s score, now time.Time) int {
	if s.bans == 0 {
		return 0
	}
	return max(0, min(s.bans, maxBanDoublings+1)-int(now.Sub(s.until)/(banDecay*b.firstBan)))
}

func (s score) decayed(now time.Time) float64 {
	return s.value * math.Exp2(-now.Sub(s.at).Seconds()/scoreHalfLife.Seconds())
}

// prune drops the scores that have faded, or all when none has: the memory is bounded.
func (b *banList) prune(now time.Time) {
	for id, s := range b.scores {
		if s.decayed(now) < 0.5 && !s.until.After(now) && b.priorBans(s, now) == 0 {
			delete(b.scores, id)
		}
	}
	if len(b.scores) >= maxTrackedPeers {
		clear(b.scores)
	}
}

func (b *banList) banned(id peer.ID, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.suspendedUntil.After(now) || b.scores[id].until.After(now)
}

// suspend keeps everybody out for a while.
func (b *banList) suspend(until time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.suspendedUntil = until
}
