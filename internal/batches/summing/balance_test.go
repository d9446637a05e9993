package summing

import (
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestShortStepsEndSharingOnlyIfNoLongOnesMakeUpForThem(t *testing.T) {
	const ms = protocol.Second / 1000
	times := map[rune][2]protocol.Duration{'s': {6 * ms, ms}, 'L': {38 * ms, 64 * ms}, 'e': {5000 * ms, 64 * ms}}
	for steps, want := range map[string]bool{
		"sssssssss":                false,
		"ssssssssssssssssssssssss": true,
		"sssssssssLLsLssLsLLssLss": false,
		"LLLLLLLLLLLLLLLe":         false,
	} {
		var b balance
		for _, step := range steps {
			b.add(times[step][0], times[step][1])
		}
		if got := b.isSlowerThan(maxSlowness); got != want {
			t.Errorf("after %s, sharing is slower: %v; the balance is %+v", steps, got, b)
		}
	}
}
