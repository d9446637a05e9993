package lifecycle

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
)

// opposed returns a peer whose neighbours have cancelled its updates for 90 of its 100 steps.
func opposed(t *testing.T, large bool) *peer {
	c := testConfig(t, "dpsgd")
	c.Limits, c.Large = Limits{Steps: 100}, large
	p := start(t, c)
	for range 90 {
		p.round(-0.5)
	}
	return p
}

func TestWhichDeparturesAnchorAPeer(t *testing.T) {
	for cause, want := range map[consensus.Departure]Phase{
		consensus.LinkLost: Outlasting, consensus.Graceful: Outlasting,
		consensus.Moved: Training, consensus.Banned: Training,
	} {
		p := opposed(t, false)
		p.do(consensus.Left{Peer: "a", Cause: cause})
		if p.train(); p.Phase() != want {
			t.Errorf("after departure %d near the end, the peer is %s, want %s", cause, p.Phase(), want)
		}
	}
}

func TestAnOutlastingPeerStaysNearTheSharedModel(t *testing.T) {
	for _, large := range []bool{false, true} {
		p := opposed(t, large)
		if state, _ := p.Checkpoint(); (state.Retention == nil) != large {
			t.Errorf("large is %t, and a checkpoint before anchoring has %+v", large, state.Retention)
		}
		p.do(consensus.Left{Peer: "a"})
		p.do(consensus.Left{Peer: "c"})
		for range 5 {
			p.train()
		}
		if p.expectPhase(Outlasting); p.Params()[0] > 0.5 {
			t.Errorf("five steps of 1 moved the model from 0 to %v", p.Params())
		}
		state, _ := p.Checkpoint()
		restored, err := Restore(testConfig(t, "dpsgd"), state)
		if err != nil {
			t.Fatal(err)
		}
		if restored.Phase() != Outlasting {
			t.Errorf("after a restart the peer is %s", restored.Phase())
		}
	}
}

func TestTheFinalModelIsTheMovingAverageUnlessTheEstimateIsKept(t *testing.T) {
	for _, keep := range []bool{false, true} {
		p := opposed(t, false)
		p.train() // the estimate is 1 until the next mix
		if p.do(consensus.Leaving{KeepEstimate: keep}); (p.Params()[0] > 0.9) != keep {
			t.Errorf("keep is %t, and the final model %v", keep, p.Params())
		}
	}
}
