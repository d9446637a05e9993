package lifecycle_test

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
)

func TestAMemberThatIsNoPeersPartnerGetsTheFinalModel(t *testing.T) {
	r := newRun(t, "auto", 800, equal(5), onGraph("ring"), func(r *run) { r.config.Silence = 1000 * consensus.Second })
	r.runSteps(10)
	for vertex := 2; vertex < 5; vertex++ {
		r.Kill(peerName(vertex))
	}
	r.runUntil(func() bool { return r.Machine("p0").Position() == 800 })
	r.wait(3 * consensus.Second)
	if m := r.Machine("p0"); m == nil || !slices.Equal(m.Awaited(), []consensus.Peer{"p3"}) {
		t.Fatal("p0 does not wait for p3 alone")
	}
	for vertex := 2; vertex < 5; vertex++ {
		r.restart(vertex, true)
	}
	r.finish()
	r.requireOneModel()
}
