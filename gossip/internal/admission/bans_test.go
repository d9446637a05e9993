package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestBanThreshold(t *testing.T) {
	b := newBanList(time.Minute)
	now := time.Unix(1000, 0)
	for i := range 100 { // one bad packet a minute is tolerated for ever
		if banned, _ := b.add("slow", minorPenalty, now.Add(time.Duration(i)*time.Minute)); banned {
			t.Fatalf("banned after %d", i)
		}
	}
	n := 1
	for banned, _ := b.add("fast", minorPenalty, now); !banned; banned, _ = b.add("fast", minorPenalty, now) {
		n++
	}
	if n != int(BanScore) {
		t.Errorf("banned after %d bad packets", n)
	}
	if !b.banned("fast", now.Add(59*time.Second)) || b.banned("fast", now.Add(61*time.Second)) || b.banned("slow", now) {
		t.Error("the ban is not a minute of the one peer")
	}
	for i := range 3 * maxTrackedPeers {
		b.add(peer.ID(fmt.Sprint(i)), minorPenalty, now)
	}
	if len(b.scores) > maxTrackedPeers {
		t.Errorf("%d scores are kept", len(b.scores))
	}
}

// Repeated bans double up to a limit, and past bans decay.
func TestBansGrowAndDecay(t *testing.T) {
	b := newBanList(time.Minute)
	now := time.Unix(1000, 0)
	provokeBan := func() time.Duration {
		t.Helper()
		for range 100 {
			if _, duration := b.add("p", majorPenalty, now); duration > 0 {
				return duration
			}
		}
		t.Fatal("never banned")
		return 0
	}
	var bans []string
	for range 9 {
		ban := provokeBan()
		if again, duration := b.add("p", majorPenalty, now); !again || duration != 0 {
			t.Error("a ban begins during a ban")
		}
		bans = append(bans, fmt.Sprint(ban.Minutes()))
		now = now.Add(ban)
		if b.banned("p", now) {
			t.Errorf("banned for longer than %v", ban)
		}
	}
	if got := strings.Join(bans, " "); got != "1 2 4 8 16 32 64 64 64" {
		t.Errorf("banned for %s minutes", got)
	}
	now = now.Add(2*banDecay*time.Minute + time.Second)
	if ban := provokeBan(); ban != 32*time.Minute {
		t.Errorf("after two decay periods, banned for %v", ban)
	}
	now = now.Add(24 * time.Hour)
	if ban := provokeBan(); ban != time.Minute {
		t.Errorf("a day later banned for %v", ban)
	}
}
