package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestFewOffencesAreTolerated(t *testing.T) {
	o := newOffences(time.Minute)
	now := time.Unix(1000, 0)
	for i := range 100 { // one bad packet a minute is tolerated for ever
		if banned, _ := o.add("slow", smallOffence, now.Add(time.Duration(i)*time.Minute)); banned {
			t.Fatalf("banned after %d", i)
		}
	}
	n := 1
	for banned, _ := o.add("fast", smallOffence, now); !banned; banned, _ = o.add("fast", smallOffence, now) {
		n++
	}
	if n != int(BanScore) {
		t.Errorf("banned after %d bad packets", n)
	}
	if !o.banned("fast", now.Add(59*time.Second)) || o.banned("fast", now.Add(61*time.Second)) || o.banned("slow", now) {
		t.Error("the ban is not a minute of the one peer")
	}
	for i := range 3 * offenders {
		o.add(peer.ID(fmt.Sprint(i)), smallOffence, now)
	}
	if len(o.scores) > offenders {
		t.Errorf("%d scores are kept", len(o.scores))
	}
}

// TestBansGrowAndAreForgotten: a peer that goes on is out for longer, never for ever, and good conduct counts.
func TestBansGrowAndAreForgotten(t *testing.T) {
	o := newOffences(time.Minute)
	now := time.Unix(1000, 0)
	offend := func() time.Duration {
		t.Helper()
		for range 100 {
			if _, begun := o.add("p", bigOffence, now); begun > 0 {
				return begun
			}
		}
		t.Fatal("never banned")
		return 0
	}
	var bans []string
	for range 9 {
		ban := offend()
		if again, begun := o.add("p", bigOffence, now); !again || begun != 0 {
			t.Error("a ban begins during a ban")
		}
		bans = append(bans, fmt.Sprint(ban.Minutes()))
		now = now.Add(ban)
		if o.banned("p", now) {
			t.Errorf("banned for longer than %v", ban)
		}
	}
	if got := strings.Join(bans, " "); got != "1 2 4 8 16 32 64 64 64" {
		t.Errorf("banned for %s minutes", got)
	}
	now = now.Add(2*probation*time.Minute + time.Second)
	if ban := offend(); ban != 32*time.Minute {
		t.Errorf("two probations later banned for %v", ban)
	}
	now = now.Add(24 * time.Hour)
	if ban := offend(); ban != time.Minute {
		t.Errorf("a day later banned for %v", ban)
	}
}
