package node

import "testing"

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
