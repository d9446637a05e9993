package storm

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/testnet/attack"
)

// Every attack is generated, has a robust rule if it needs one, and ends before the recovery phase.
func TestAttacksThatNeedARuleHaveOne(t *testing.T) {
	testkit.Numerical(t)
	seen := map[attack.Kind]int{}
	for root := range uint64(1200) {
		m := Draw(root)
		for _, p := range m.Schedule {
			if p.Do != testnet.Attack {
				continue
			}
			seen[p.Kind]++
			if m.Train.Robust == "" && !slices.Contains(harmless, p.Kind) {
				t.Errorf("seed %d: %s against %s without a rule", root, p.Kind, m.Train.Recipe)
			}
			if p.For == 0 || p.At+p.For > m.Train.Stop.Time {
				t.Errorf("seed %d: %s at %v for %v does not end", root, p.Kind, p.At, p.For)
			}
		}
	}
	for _, kind := range attack.None.Choices()[1:] {
		if seen[attack.Kind(kind)] == 0 {
			t.Errorf("%s is never drawn: %v", kind, seen)
		}
	}
}
