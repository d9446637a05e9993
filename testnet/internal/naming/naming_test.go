package naming

import "testing"

func TestKeyMatchesWholeSegments(t *testing.T) {
	t.Parallel()
	const key = "peers.groups.slow.compute.step"
	for word, want := range map[string]bool{key: true, "slow": true, ShortKey(key): true, "slo": false, "": false} {
		if got := KeyMatches(key, word); got != want {
			t.Errorf("KeyMatches(%q) = %t, want %t", word, got, want)
		}
	}
}

func TestEscaping(t *testing.T) {
	t.Parallel()
	if got, want := FileName("../up=8 Mbit/s"), ".._up=8_Mbit_s"; got != want {
		t.Errorf("FileName = %q, want %q", got, want)
	}
}
