package lifecycle_test

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
)

var families = []string{"auto", "trickle", "coded"}

func TestEveryFamilyReportsTheLengthOfItsModel(t *testing.T) {
	for _, recipe := range families {
		r := newRun(t, recipe, 1000, equal(3), late(2))
		r.runSteps(60)
		r.restart(2, true)
		r.runSteps(120)
		for _, peer := range r.Running() {
			m := r.Machine(peer)
			want := uint64(m.ModelPosition())
			if recipe == "coded" {
				want = m.Steps()
			}
			if got := m.Lineage().Length; got != want || got == 0 {
				t.Errorf("%s: %s reports a length of %d, want %d", recipe, peer, got, want)
			}
		}
	}
}

// A joining peer that asks while the others agree must not get an estimate from before the final average.
func TestAPeerThatHoldsTheFinalModelOffersOnlyThat(t *testing.T) {
	r := newRun(t, "auto", 100, equal(3))
	r.runSteps(20)
	r.Kill("p2")
	r.wait(5 * consensus.Second)
	offered := r.Machine("p0").Snapshots()
	r.finish()
	if len(offered) != 1 {
		t.Fatalf("it offers %d snapshots", len(offered))
	}
	s := offered[0]
	if contentHash(s.Params) != r.agreed("p0").Hash || !s.Lineage.Final || s.Lineage.Position != 100 {
		t.Errorf("it offers %v", s.Lineage)
	}
}
