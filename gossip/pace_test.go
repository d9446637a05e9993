package gossip

import (
	"testing"
	"time"
)

// A neighbour is delayed only if it exceeds both maxRateRatio and minAllowedRate.
func TestFloodLimit(t *testing.T) {
	for _, test := range []struct {
		name        string
		mine        int // packets a second
		remote      int
		bytes       int
		mayBeHeldUp bool
	}{
		{"as fast", 1000, 1000, 500, false},
		{"a fast one beside a slow one", 30, 2900, 500, false},
		{"this one only waits", 0, 1900, 500, false},
		{"large models, a fast one", 1, 90, 40e6, false},
		{"a flood", 0, 50_000, 500, true},
		{"a flood beside a fast peer", 1000, 200_000, 500, true},
	} {
		var p peakRate
		now := time.Now()
		sent, received := newMeter(&p), newMeter(&p)
		for range 3 {
			for i := range max(test.mine, 1) {
				if test.mine > 0 {
					sent.send(test.bytes, now.Add(time.Duration(i)*time.Second/time.Duration(test.mine)))
				}
			}
			now = now.Add(time.Second)
		}
		if test.mine > 0 {
			sent.send(test.bytes, now)
		}
		heldUp := time.Duration(0)
		for i := range 3 * test.remote {
			at := now.Add(time.Duration(i) * time.Second / time.Duration(test.remote))
			heldUp = max(heldUp, received.receive(test.bytes, at))
		}
		if heldUp > 0 != test.mayBeHeldUp {
			t.Errorf("%s: held up for %v", test.name, heldUp)
		}
	}
}
