package transfer

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Free slots go to joiners in order of their first request.
func TestUploadSlotsAreFIFO(t *testing.T) {
	t.Parallel()
	const again = time.Second
	d := uploadSlots{serving: map[peer.ID]bool{}}
	now := time.Unix(0, 0)
	ask := func(who string, want time.Duration) {
		t.Helper()
		if wait := d.acquire(peer.ID(who), again, now); wait != want {
			t.Errorf("%s is told to wait %v, want %v", who, wait, want)
		}
	}
	for i := range maxJoiners {
		ask(fmt.Sprint("served", i), 0)
	}
	ask("served0", again) // a second stream
	ask("slow", again)
	ask("fast", again)
	d.release("served1")
	ask("fast", again) // it is slow's turn
	ask("newest", again)
	ask("slow", 0)
	ask("newest", again)
	d.release("slow")
	now = now.Add(5 * again) // the waiters lapse
	ask("late", 0)
	for i := range 2 * maxWaiting {
		ask(fmt.Sprint("flood", i), again)
	}
	if len(d.waiting) > maxWaiting {
		t.Errorf("%d wait", len(d.waiting))
	}
}
