package node

import (
	"math"
	"testing"
)

// hasMixed tells whether a peer has mixed with another one.
func hasMixed(r *running) bool {
	shares := r.Standing().Influence
	return len(shares) == 2 && min(shares[0].Value, shares[1].Value) > 0
}

// TestMassIsHandedOver lets one of two peers of push-sum stop: all that both had is at the other one then.
func TestMassIsHandedOver(t *testing.T) {
	t.Parallel()
	config := agentConfig(t, "a")
	config.Train.Recipe = "sgp"
	a := start(open(t, config))
	config = agentConfig(t, "b", a.Addrs()...)
	config.Train.Recipe = "sgp"
	b := start(open(t, config))
	eventually(t, "both mix", func() bool { return hasMixed(a) && hasMixed(b) })
	a.stop(t)
	eventually(t, "b alone", func() bool { return len(b.mesh.Stats().Neighbours) == 0 })
	b.stop(t)
	left, kept := a.machine.State().Mass, b.machine.State().Mass
	if each := 1e-3; left != 0 || math.Abs(kept/(2*each)-1) > 1e-6 {
		t.Errorf("a has kept %g and b has %g: want nothing, and what two newcomers have", left, kept)
	}
}
