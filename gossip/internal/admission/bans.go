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
	// forgiveness is the time in which a score halves.
	forgiveness = 30 * time.Second
	// offenders bounds the memory of scores.
	offenders = 4096
)

// offences keeps the scores of peers that sent bad packets, and bans those with too many. A ban ends by itself.
// One that follows another is twice as long, up to a bound, and good conduct makes up for earlier ones.
type offences struct {
	ban time.Duration // the first

	mu     sync.Mutex
	scores map[peer.ID]score
	shut   time.Time // nobody is let in or dialled until then
}

const (
	// longestBan is the most doublings: an hour for a first ban of a minute.
	longestBan = 6
	// probation is the time of good conduct, in first bans, that makes up for one earlier ban.
	probation = 10
)

type score struct {
	value float64
	at    time.Time
	bans  int       // not made up for at until
	until time.Time // of the last ban
}

func newOffences(ban time.Duration) *offences {
	return &offences{ban: ban, scores: map[peer.ID]score{}}
}

// add raises the score of a peer. It tells whether the peer is banned, and for how long if that begins now.
func (o *offences) add(id peer.ID, weight float64, now time.Time) (banned bool, begun time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.scores) >= offenders {
		o.forget(now)
	}
	s := o.scores[id]
	if s.until.After(now) {
		return true, 0
	}
	s.value, s.at = s.decayed(now)+weight, now
	if s.value >= BanScore {
		s.bans = o.earlier(s, now)
		begun = o.ban << min(s.bans, longestBan)
		s.until, s.value, s.bans = now.Add(begun), BanScore/2, s.bans+1
	}
	o.scores[id] = s
	return begun > 0, begun
}

// earlier is how many bans a peer has not made up for.
func (o *offences) earlier(s score, now time.Time) int {
	if s.bans == 0 {
		return 0
	}
	return max(0, min(s.bans, longestBan+1)-int(now.Sub(s.until)/(probation*o.ban)))
}

func (s score) decayed(now time.Time) float64 {
	return s.value * math.Exp2(-now.Sub(s.at).Seconds()/forgiveness.Seconds())
}

// forget drops the scores that have faded, or all when none has: the memory is bounded.
func (o *offences) forget(now time.Time) {
	for id, s := range o.scores {
		if s.decayed(now) < 0.5 && !s.until.After(now) && o.earlier(s, now) == 0 {
			delete(o.scores, id)
		}
	}
	if len(o.scores) >= offenders {
		clear(o.scores)
	}
}

func (o *offences) banned(id peer.ID, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.shut.After(now) || o.scores[id].until.After(now)
}

// retire keeps everybody out for a while.
func (o *offences) retire(until time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.shut = until
}
