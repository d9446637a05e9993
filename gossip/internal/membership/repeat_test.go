package membership

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/wire"
)

func TestRepeatFilter(t *testing.T) {
	t.Parallel()
	const period = time.Second
	var filter repeatFilter
	now := time.Unix(0, 0)
	for _, c := range []struct {
		what            string
		steps, arrivals uint64
		periods, want   int
	}{
		{"a first packet", 1, 0, refreshPeriods, copies},
		{"an unchanged packet", 1, 0, 2 * refreshPeriods, 2},
		{"a changed packet", 2, 0, 1, 1},
		{"another change", 3, 0, refreshPeriods, copies},
		{"a new member", 3, 1, refreshPeriods, copies},
	} {
		passed := 0
		for range c.periods {
			now = now.Add(period)
			if filter.pass(wire.Summary{Steps: c.steps, Ages: []wire.Age{{Peer: 1}}}, c.arrivals, now, period) {
				passed++
			}
		}
		if passed != c.want {
			t.Errorf("%s passed %d times, want %d", c.what, passed, c.want)
		}
	}
}

func TestArrivalsCountJoinsAndRestarts(t *testing.T) {
	t.Parallel()
	members, now := newTable("self", 8), time.Unix(0, 0)
	announce := func(what string, incarnation, beat, want uint64) {
		members.merge(identity.Record{Peer: "other", Member: wire.Member{Incarnation: incarnation, Beat: beat}}, now)
		if got := members.arrivals.Load(); got != want {
			t.Errorf("%d arrivals after %s, want %d", got, what, want)
		}
	}
	announce("a join", 1, 1, 1)
	announce("a routine announcement", 1, 2, 1)
	announce("a restart", 2, 1, 2)
	members.expire(now.Add(time.Minute), timeouts{}, nil)
	announce("a return", 2, 2, 3)
}

func TestUntilSlot(t *testing.T) {
	t.Parallel()
	const slot, delay = 750 * time.Millisecond, 3 * time.Second
	for offset := time.Duration(0); offset < 2*slot; offset += 70 * time.Millisecond {
		now := time.Unix(1e9, 0).Add(offset)
		got := untilSlot(now, delay, slot)
		if end := now.Add(got); got < delay || got > delay+slot || !end.Equal(end.Truncate(slot)) {
			t.Errorf("at %v the delay is %v", offset, got)
		}
	}
}
