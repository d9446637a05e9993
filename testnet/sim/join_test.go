package sim_test

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/testnet/sim"
)

func TestAPeerThatFinishesWhileJoiningKeepsNothing(t *testing.T) {
	for _, recipe := range []string{"dpsgd", "trickle"} {
		n := threeGoals(t, recipe, func(c *sim.Config) { c.Peers[2].Late = true })
		n.Run(consensus.Time(unit))
		for range 2 { // the second time, a checkpoint would replace the join
			if err := n.Restart("c", false); err != nil || n.Machine("c").Phase() != lifecycle.Joining {
				t.Fatalf("%s: %v; c is %s", recipe, err, n.Machine("c").Phase())
			}
			if n.Finish("c"); n.Machine("c") != nil || n.Final("c") != nil {
				t.Errorf("%s: %v run, and c has the final model %v", recipe, n.Running(), n.Final("c"))
			}
		}
	}
}
