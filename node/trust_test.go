package node

import (
	"strings"
	"testing"
	"time"
)

func TestTrustIsToldOnceForEachChange(t *testing.T) {
	t.Parallel()
	at := time.Unix(0, 0)
	w := trust{needed: 3}
	for i, step := range []struct {
		mixed int
		after time.Duration
		want  bool
	}{
		{2, 0, false}, {2, reportEvery, true}, {1, reportEvery, false}, // once
		{3, time.Second, false}, {2, time.Second, false}, {3, time.Second, false}, // for a moment
		{4, reportEvery, true}, {3, reportEvery, false},
	} {
		at = at.Add(step.after)
		if got := w.turned(step.mixed, at); got != step.want {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
	if (&trust{}).turned(1, at) {
		t.Error("without a rule something was said")
	}
}

func TestARobustPeerWithTooFewNeighboursSaysSo(t *testing.T) {
	t.Parallel()
	var s console
	c := agentConfig(t, "a")
	c.Train.Robust, c.Train.Attackers, c.Train.Recipe = "clip", 1, "quorum"
	a := startWithConsole(t, c, &s)
	d := agentConfig(t, "b", a.Addrs()...)
	d.Train.Robust, d.Train.Attackers, d.Train.Recipe = "clip", 1, "quorum"
	b := start(open(t, d))
	s.eventually(t, "robust     too few neighbours for clip, 1 of the 3 that it needs: none is mixed")
	b.stop(t)
	a.stop(t)
	if a.State().Warning == "" {
		t.Error("the state has no warning")
	}
}

func TestMembersThatNobodyReachesAreTold(t *testing.T) {
	t.Parallel()
	var s console
	n, err := Open(agentConfig(t, "a"), Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	l := &loop{Node: n, met: trust{needed: 1}, unreachable: 1000}
	l.answers()
	if s.text() != "" {
		t.Errorf("at once it said %q", s.text())
	}
	l.met.since = time.Now().Add(-reportEvery)
	l.answers()
	if !strings.Contains(s.text(), "1000 more were announced") || n.State().Warning == "" {
		t.Errorf("after a while it said %q", s.text())
	}
	l.unreachable, l.met.since = 0, time.Now().Add(-reportEvery)
	if l.answers(); n.State().Warning != "" {
		t.Error("the warning stays")
	}
}
