package node

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/members"
)

func TestAdviceIsGivenOnce(t *testing.T) {
	t.Parallel()
	var s console
	n, err := Open(agentConfig(t, "a"), Options{Minimal: true, Say: s.say})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	l := newLoop(t.Context(), n)
	advise := func() {
		status := l.status()
		status.Links = 1 // no warning about isolation
		l.report.Tick(status)
	}
	if advise(); s.text() != "" {
		t.Errorf("a peer alone said %q", s.text())
	}
	*n.members = *members.New("a", []string{"a", "b", "c", "d"}, 0)
	n.members.SetName("b", "lab-2")
	for range 2 {
		n.counters.addEffect(consensus.Mixed{Suspects: []consensus.Peer{"b"}})
		advise()
	}
	for _, want := range []string{"weights of lab-2", "train.robust: nna and train.attackers: 1", "multiply it by 2,"} {
		if strings.Count(s.text(), want) != 1 {
			t.Errorf("want %q once in %q", want, s.text())
		}
	}
	if n.State().Warning == "" {
		t.Error("the state has no warning")
	}
}

func TestRobustQuorumWarning(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		var s console
		c := sim.config(t, "a")
		c.Train.Robust, c.Train.Attackers, c.Train.Recipe = "clip", 1, "quorum"
		a := startWithConsole(t, c, &s)
		d := sim.config(t, "b", a.Addrs()...)
		d.Train.Robust, d.Train.Attackers, d.Train.Recipe = "clip", 1, "quorum"
		b := start(t, open(t, d))
		s.eventually(t, "robust     too few neighbours for clip, 1 of the 3 that it needs: none is mixed")
		b.stop(t)
		a.stop(t)
		if a.State().Warning == "" {
			t.Error("the state has no warning")
		}
	})
}
