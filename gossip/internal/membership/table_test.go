package membership

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/identity"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/wire"
)

// unsignedRecord returns a record for the table, which does not check signatures.
func unsignedRecord(p consensus.Peer, incarnation, beat uint64) identity.Record {
	return identity.Record{Peer: p, Member: wire.Member{Incarnation: incarnation, Beat: beat, Name: string(p)}}
}

var (
	t0            = time.Unix(1000, 0)
	shortTimeouts = timeouts{silent: 10 * time.Second, suspected: 3 * time.Second}
)

func seconds(n float64) time.Time { return t0.Add(time.Duration(n * float64(time.Second))) }

func expectMembers(t *testing.T, r *table, want ...consensus.Peer) {
	t.Helper()
	if got := peerIDs(r.members()); !slices.Equal(got, want) {
		t.Errorf("members are %v, want %v", got, want)
	}
}

func TestMergeReportsChanges(t *testing.T) {
	r := newTable("self", 4)
	r.mergeDirect(unsignedRecord("self", 1, 1), t0)
	moved := unsignedRecord("b", 1, 4)
	moved.Addrs = []string{"/ip4/1.1.1.1/tcp/1"}
	for _, c := range []struct {
		what string
		s    identity.Record
		want bool
	}{
		{"new", unsignedRecord("b", 1, 2), true},
		{"a heartbeat", unsignedRecord("b", 1, 3), false},
		{"other address", moved, true},
		{"a stale record", unsignedRecord("b", 1, 3), false},
		{"itself", unsignedRecord("self", 9, 9), false},
		{"fits", unsignedRecord("c", 1, 1), true},
		{"fits", unsignedRecord("d", 1, 1), true},
		{"one too many", unsignedRecord("e", 1, 1), false},
	} {
		if got := r.merge(c.s, t0); got != c.want {
			t.Errorf("%s: changed is %v", c.what, got)
		}
	}
	expectMembers(t, r, "b", "c", "d", "self")
}

// Only a newer record restores a removed member.
func TestReplayDoesNotRestoreMember(t *testing.T) {
	for name, remove := range map[string]func(r *table){
		"silence":             func(r *table) { r.expire(seconds(11), shortTimeouts, nil) },
		"goodbye on the link": func(r *table) { r.leave(unsignedRecord("b", 5, 7), seconds(11)) },
		"goodbye by others": func(r *table) {
			bye := unsignedRecord("b", 5, 8)
			bye.Leaving = true
			r.merge(bye, seconds(11))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTable("self", 10)
			r.merge(unsignedRecord("b", 5, 7), t0)
			remove(r)
			expectMembers(t, r)
			if r.merge(unsignedRecord("b", 5, 7), seconds(12)) || r.merge(unsignedRecord("b", 4, 99), seconds(12)) {
				t.Error("a stale record restored the member")
			}
			if left, _ := r.excluded(); (len(left) == 1) != (name != "silence") {
				t.Errorf("said goodbye: %v", left)
			}
			if !r.merge(unsignedRecord("b", 6, 1), seconds(12)) {
				t.Error("the next incarnation is not taken")
			}
			expectMembers(t, r, "b")
		})
	}
}

// A peer whose clock went back is accepted by direct peers at once, and by others when its tombstone expires.
func TestClockThatWentBack(t *testing.T) {
	r := newTable("self", 10)
	r.merge(unsignedRecord("b", 100, 7), t0)
	if r.merge(unsignedRecord("b", 50, 1), t0) {
		t.Error("a forwarded record of an earlier incarnation was accepted")
	}
	r.expire(seconds(11), shortTimeouts, nil)
	r.expire(seconds(22), shortTimeouts, nil)
	if !r.merge(unsignedRecord("b", 50, 2), seconds(22)) {
		t.Error("the member is still refused after its tombstone expired")
	}
	r.merge(unsignedRecord("c", 100, 7), t0)
	r.mergeDirect(unsignedRecord("c", 50, 1), seconds(22))
	if !r.merge(unsignedRecord("c", 50, 2), seconds(23)) && r.entries["c"].Beat != 2 {
		t.Error("a direct record of an earlier incarnation was ignored")
	}
}

func TestSuspicionIsRefuted(t *testing.T) {
	r := newTable("self", 10)
	for _, p := range []consensus.Peer{"dead", "far", "known", "near"} {
		r.merge(unsignedRecord(p, 1, 5), t0)
	}
	for _, p := range []consensus.Peer{"dead", "far", "known", "near"} {
		r.suspectLocally(p, seconds(1))
		r.suspectLocally(p, seconds(2))
	}
	if suspects := r.takeSuspicions(); len(suspects) != 4 || len(r.takeSuspicions()) != 0 {
		t.Errorf("took %d suspicions, then %d", len(suspects), len(r.takeSuspicions()))
	}
	r.merge(unsignedRecord("far", 1, 6), seconds(3)) // refutes the suspicion
	r.suspect(unsignedRecord("far", 1, 5), seconds(3.5))
	up := map[consensus.Peer]bool{"near": true}
	if gone := r.expire(seconds(3.9), shortTimeouts, up); len(gone) != 0 {
		t.Errorf("%v are gone before they could answer", gone)
	}
	r.mergeDirect(unsignedRecord("known", 1, 5), seconds(3.9)) // its link is back
	if gone := peerIDs(r.expire(seconds(4.1), shortTimeouts, up)); !slices.Equal(gone, []consensus.Peer{"dead"}) {
		t.Errorf("%v are gone", gone)
	}
	r.suspect(unsignedRecord("far", 1, 6), seconds(4.5))
	if gone := peerIDs(r.expire(seconds(8), shortTimeouts, up)); !slices.Equal(gone, []consensus.Peer{"far"}) {
		t.Errorf("%v are gone", gone)
	}
}

// Tables that merge the same records, in any order and with repeats, have the same members.
func TestTablesConverge(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var records []identity.Record
		for range rapid.IntRange(1, 12).Draw(t, "records") {
			peer := rapid.SampledFrom([]consensus.Peer{"a", "b", "c"}).Draw(t, "peer")
			s := unsignedRecord(peer, rapid.Uint64Range(1, 3).Draw(t, "incarnation"), rapid.Uint64Range(1, 3).Draw(t, "beat"))
			s.Leaving = s.Beat == 3 // the last one of an incarnation
			records = append(records, s)
		}
		var want []consensus.Peer
		for i := range 3 {
			r := newTable("self", 10)
			again := records[:rapid.IntRange(0, len(records)).Draw(t, "again")]
			order := rapid.Permutation(slices.Concat(records, again)).Draw(t, "order")
			for _, s := range order {
				r.merge(s, t0)
			}
			if got := peerIDs(r.members()); i == 0 {
				want = got
			} else if !slices.Equal(got, want) {
				t.Fatalf("members are %v, elsewhere %v", got, want)
			}
		}
	})
}
