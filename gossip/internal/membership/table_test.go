package membership

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/wire"
)

// saying is a statement that need not be signed, because a roster takes only what was checked.
func saying(p consensus.Peer, incarnation, beat uint64) identity.Record {
	return identity.Record{Peer: p, Member: wire.Member{Incarnation: incarnation, Beat: beat, Name: "name of " + string(p)}}
}

var (
	noon  = time.Unix(1000, 0)
	brief = silences{most: 10 * time.Second, doubted: 3 * time.Second}
)

func seconds(n float64) time.Time { return noon.Add(time.Duration(n * float64(time.Second))) }

func expectMembers(t *testing.T, r *roster, want ...consensus.Peer) {
	t.Helper()
	if got := who(r.members()); !slices.Equal(got, want) {
		t.Errorf("members are %v, want %v", got, want)
	}
}

func TestRosterTellsChanges(t *testing.T) {
	r := newRoster("self", 4)
	r.meet(saying("self", 1, 1), noon)
	moved := saying("b", 1, 4)
	moved.Addrs = []string{"/ip4/1.1.1.1/tcp/1"}
	for _, c := range []struct {
		what string
		s    identity.Record
		want bool
	}{
		{"new", saying("b", 1, 2), true},
		{"a heartbeat", saying("b", 1, 3), false},
		{"other address", moved, true},
		{"an old word", saying("b", 1, 3), false},
		{"itself", saying("self", 9, 9), false},
		{"fits", saying("c", 1, 1), true},
		{"fits", saying("d", 1, 1), true},
		{"one too many", saying("e", 1, 1), false},
	} {
		if got := r.hear(c.s, noon); got != c.want {
			t.Errorf("%s: changed is %v", c.what, got)
		}
	}
	expectMembers(t, r, "b", "c", "d", "self")
}

// A member that is gone comes back by a newer word of its own, and by nothing else.
func TestNobodyBringsBackTheGone(t *testing.T) {
	for name, goes := range map[string]func(r *roster){
		"silence":             func(r *roster) { r.expire(seconds(11), brief, nil) },
		"goodbye on the link": func(r *roster) { r.leave(saying("b", 5, 7), seconds(11)) },
		"goodbye by others": func(r *roster) {
			bye := saying("b", 5, 8)
			bye.Leaving = true
			r.hear(bye, seconds(11))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoster("self", 10)
			r.hear(saying("b", 5, 7), noon)
			goes(r)
			expectMembers(t, r)
			if r.hear(saying("b", 5, 7), seconds(12)) || r.hear(saying("b", 4, 99), seconds(12)) {
				t.Error("old words brought it back")
			}
			if left, _ := r.list(); (len(left) == 1) != (name != "silence") {
				t.Errorf("said goodbye: %v", left)
			}
			if !r.hear(saying("b", 6, 1), seconds(12)) {
				t.Error("the next incarnation is not taken")
			}
			expectMembers(t, r, "b")
		})
	}
}

// A peer whose clock went back speaks for itself where it is connected, and is heard by all when they have
// forgotten its former life.
func TestClockThatWentBack(t *testing.T) {
	r := newRoster("self", 10)
	r.hear(saying("b", 100, 7), noon)
	if r.hear(saying("b", 50, 1), noon) {
		t.Error("hearsay of an earlier life is taken")
	}
	r.expire(seconds(11), brief, nil)
	r.expire(seconds(22), brief, nil)
	if !r.hear(saying("b", 50, 2), seconds(22)) {
		t.Error("a member is shut out for good")
	}
	r.hear(saying("c", 100, 7), noon)
	r.meet(saying("c", 50, 1), seconds(22))
	if !r.hear(saying("c", 50, 2), seconds(23)) && r.known["c"].Beat != 2 {
		t.Error("a neighbour is not taken at its word")
	}
}

func TestDoubtIsRefuted(t *testing.T) {
	r := newRoster("self", 10)
	for _, p := range []consensus.Peer{"dead", "far", "known", "near"} {
		r.hear(saying(p, 1, 5), noon)
	}
	for _, p := range []consensus.Peer{"dead", "far", "known", "near"} {
		r.miss(p, seconds(1))
		r.miss(p, seconds(2))
	}
	if told := r.untold(); len(told) != 4 || len(r.untold()) != 0 {
		t.Errorf("told of %d, then of %d", len(told), len(r.untold()))
	}
	r.hear(saying("far", 1, 6), seconds(3)) // it has heard the doubt
	r.doubt(saying("far", 1, 5), seconds(3.5))
	up := map[consensus.Peer]bool{"near": true}
	if gone := r.expire(seconds(3.9), brief, up); len(gone) != 0 {
		t.Errorf("%v are gone before they could answer", gone)
	}
	r.meet(saying("known", 1, 5), seconds(3.9)) // its link is back
	if gone := who(r.expire(seconds(4.1), brief, up)); !slices.Equal(gone, []consensus.Peer{"dead"}) {
		t.Errorf("%v are gone", gone)
	}
	r.doubt(saying("far", 1, 6), seconds(4.5))
	if gone := who(r.expire(seconds(8), brief, up)); !slices.Equal(gone, []consensus.Peer{"far"}) {
		t.Errorf("%v are gone", gone)
	}
}

// TestRostersAgree lets three rosters hear the same words in any order, any number of times: they end with
// the same members.
func TestRostersAgree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var words []identity.Record
		for range rapid.IntRange(1, 12).Draw(t, "words") {
			peer := rapid.SampledFrom([]consensus.Peer{"a", "b", "c"}).Draw(t, "peer")
			s := saying(peer, rapid.Uint64Range(1, 3).Draw(t, "incarnation"), rapid.Uint64Range(1, 3).Draw(t, "beat"))
			s.Leaving = s.Beat == 3 // the last one of an incarnation
			words = append(words, s)
		}
		var want []consensus.Peer
		for i := range 3 {
			r := newRoster("self", 10)
			again := words[:rapid.IntRange(0, len(words)).Draw(t, "again")]
			order := rapid.Permutation(slices.Concat(words, again)).Draw(t, "order")
			for _, s := range order {
				r.hear(s, noon)
			}
			if got := who(r.members()); i == 0 {
				want = got
			} else if !slices.Equal(got, want) {
				t.Fatalf("members are %v, elsewhere %v", got, want)
			}
		}
	})
}
