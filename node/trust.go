package node

import (
	"fmt"
	"time"
)

// trust watches whether a robust rule has enough estimates to tell who is hostile. Where it has too few it believes
// nobody, and the peer learns from its own data alone, which looks like training as usual.
type trust struct {
	needed  int // estimates in a mix; 0: there is no rule
	lacking bool
	since   time.Time // when that was otherwise for the first time; zero: it is as told
}

// turned tells whether there is something new to say of a mix of so many estimates. Neighbours that come or go one
// after the other are one change.
func (t *trust) turned(mixed int, now time.Time) bool {
	switch lacking := mixed < t.needed; {
	case lacking == t.lacking:
		t.since = time.Time{}
		return false
	case t.since.IsZero():
		t.since = now
	}
	if now.Sub(t.since) < reportEvery {
		return false
	}
	t.lacking, t.since = !t.lacking, time.Time{}
	return true
}

// answers says when members were announced that nobody has met, so many that they do not count, and when that is over.
func (l *loop) answers() {
	met := 1
	if l.unreachable > 0 {
		met = 0
	}
	if !l.met.turned(met, time.Now()) {
		return
	}
	if !l.met.lacking {
		l.meter.Over("W109")
		return
	}
	text := fmt.Sprintf("%d more were announced, and this peer cannot reach them: they do not count; if somebody makes "+
		"them up, give the run a key (access.key_file)", l.unreachable)
	l.meter.Warn(l.now(), "W109", text)
	l.options.Say("members    %s", text)
}

// trusts says when the robust rule stops believing anybody, and when it begins again.
func (l *loop) trusts() {
	mixed := len(l.report.newest.Used)
	if mixed == 0 || !l.trust.turned(mixed, time.Now()) { // of a peer that is alone that is said
		return
	}
	if !l.trust.lacking {
		l.meter.Over("W107")
		l.options.Say("robust     enough neighbours for %s again: %d", l.config.Train.Robust, mixed)
		return
	}
	text := fmt.Sprintf("too few neighbours for %s, %d of the %d that it needs: none is mixed; use a topology of larger "+
		"degree, or fewer train.attackers", l.config.Train.Robust, mixed, l.trust.needed)
	l.meter.Warn(l.now(), "W107", text)
	l.options.Say("robust     %s", text)
}
