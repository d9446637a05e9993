package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestBudget(t *testing.T) {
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
		t.Error("a budget does not grow again")
	}
	for i := range 3 * offenders {
		b.AllowAt(peer.ID(fmt.Sprint(i)), now)
	}
	if len(b.peers) > offenders {
		t.Errorf("%d budgets are kept", len(b.peers))
	}
}

func TestExcessIsToldOnceInAWhile(t *testing.T) {
	e := newExcess()
	now := time.Unix(1000, 0)
	told := 0
	for i := range 1000 {
		told += e.add("p", "calls", now.Add(time.Duration(i)*time.Millisecond))
	}
	if told != 1 || e.add("p", "others", now) != 1 || e.add("q", "calls", now) != 1 {
		t.Errorf("%d of a thousand in a second were told at once", told)
	}
	if count := e.add("p", "calls", now.Add(tellExcess)); count != 1000 {
		t.Errorf("a minute later %d are told", count)
	}
}
