package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestRateLimit(t *testing.T) {
	now := time.Unix(1000, 0)
	b := NewRateLimit("calls", time.Second, 3)
	spent := 0
	for range 5 {
		if b.AllowAt("fast", now) {
			spent++
		}
	}
	if spent != 3 || !b.AllowAt("other", now) {
		t.Errorf("%d at once, 3 are allowed; others have their own", spent)
	}
	for i := range 100 {
		if !b.AllowAt("slow", now.Add(time.Duration(i)*time.Second)) {
			t.Fatalf("call %d of one a second is refused", i)
		}
	}
	if now = now.Add(time.Hour); !b.AllowAt("fast", now) {
		t.Error("the bucket did not refill")
	}
	for i := range 3 * maxTrackedPeers {
		b.AllowAt(peer.ID(fmt.Sprint(i)), now)
	}
	if len(b.peers) > maxTrackedPeers {
		t.Errorf("%d buckets are kept", len(b.peers))
	}
}

func TestViolationsAreAggregated(t *testing.T) {
	e := newRateViolations()
	now := time.Unix(1000, 0)
	reported := 0
	for i := range 1000 {
		reported += e.add("p", "calls", now.Add(time.Duration(i)*time.Millisecond))
	}
	if reported != 1 || e.add("p", "others", now) != 1 || e.add("q", "calls", now) != 1 {
		t.Errorf("%d of a thousand in a second were reported at once", reported)
	}
	if count := e.add("p", "calls", now.Add(reportInterval)); count != 1000 {
		t.Errorf("a minute later %d are reported", count)
	}
}
