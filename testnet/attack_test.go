package testnet_test

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
)

// Runs every attack of byzantine.yaml with a smaller model. Several attacks must harm unprotected peers, and each
// robust rule must keep accuracy near that without the attack. docs/lab/RECIPE-BENCHMARKS.md has the figures
// for the full model.
func TestRulesHoldAgainstEveryAttack(t *testing.T) {
	testkit.Study(t)
	l := open(t, "networks/byzantine.yaml", "output.keep=none", "seeds=1", "train.task.model=softmax", "train.lr=0.4",
		"train.stop.time=4s", "expect=[]")
	if err := l.Only("alike"); err != nil {
		t.Fatal(err)
	}
	s, _, err := testnet.Job{Manifest: l, Runtimes: virtual}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	accuracy := map[string]map[string]float64{}
	for _, r := range s.Runs {
		attack := r.Sweep["peers.groups.liars.attack"]
		if accuracy[attack] == nil {
			accuracy[attack] = map[string]float64{}
		}
		accuracy[attack][r.Recipe] = r.Accuracy
	}
	free := accuracy["none"]
	harmful := []string{"sign-flip", "noise", "stale", "equivocate"}
	for attack, got := range accuracy {
		t.Logf("%-10s  %v", attack, got)
		if slices.Contains(harmful, attack) && got["plain"] > free["plain"]-0.2 {
			t.Errorf("%s does no harm: %.3f", attack, got["plain"])
		}
		for rule, within := range map[string]float64{"clip": 0.05, "trim": 0.04, "nna": 0.02} {
			if got[rule] < free[rule]-within {
				t.Errorf("%s against %s: %.3f, and %.3f without the attack", rule, attack, got[rule], free[rule])
			}
		}
	}
}
