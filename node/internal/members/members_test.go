package members

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/test/property"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/topology"
)

const forget = time.Minute

func alive(peers ...consensus.Peer) gossip.MembersChanged {
	var heard gossip.MembersChanged
	for _, p := range peers {
		heard.Members = append(heard.Members, gossip.Member{Peer: p, Name: "name of " + string(p)})
	}
	return heard
}

func expectList(t *testing.T, m *View, want ...consensus.Peer) {
	t.Helper()
	if !slices.Equal(m.list, want) {
		t.Errorf("members are %v, want %v", m.list, want)
	}
}

func TestLiveMembersNeverExpire(t *testing.T) {
	m := New("b", nil, forget)
	now := time.Now()
	if !m.Update(alive("a", "b", "c"), now) {
		t.Error("two new members are no change")
	}
	if m.Refresh(now.Add(24 * time.Hour)) {
		t.Error("a day without news is a change")
	}
	expectList(t, m, "a", "b", "c")
}

func TestSilentMembersExpire(t *testing.T) {
	m := New("b", nil, forget)
	now := time.Now()
	m.Update(alive("a", "b", "c"), now)
	if m.Update(alive("a", "b"), now) {
		t.Error("a silent member lost its place at once")
	}
	if m.Refresh(now.Add(forget - 1)) {
		t.Error("a silent member lost its place too early")
	}
	if !m.Refresh(now.Add(forget)) {
		t.Error("a silent member kept its place")
	}
	expectList(t, m, "a", "b")
	want := []observe.Member{{Change: "evict", Peer: "c", Reason: "silent"}}
	if got := m.Changes([]consensus.Peer{"a", "b", "c"}); !slices.Equal(got, want) {
		t.Errorf("changes are %v, want %v", got, want)
	}
}

func TestReturningMembersDoNotExpire(t *testing.T) {
	m := New("b", nil, forget)
	now := time.Now()
	m.Update(alive("a", "b"), now)
	m.Update(alive("b"), now)
	m.Update(alive("a", "b"), now.Add(forget/2))
	m.Refresh(now.Add(2 * forget))
	expectList(t, m, "a", "b")
}

func TestLeavingMembersAreRemovedAtOnce(t *testing.T) {
	now := time.Now()
	byNews := New("b", nil, forget)
	byNews.Update(alive("a", "b", "c"), now)
	news := alive("a", "b")
	news.Left = []consensus.Peer{"c"}
	if !byNews.Update(news, now) {
		t.Error("a goodbye that others told is no change")
	}
	byLink := New("b", nil, forget)
	byLink.Update(alive("a", "b", "c"), now)
	if !byLink.Leave("c", now) {
		t.Error("the goodbye of a neighbour is no change")
	}
	for _, m := range []*View{byNews, byLink} {
		expectList(t, m, "a", "b")
		want := []observe.Member{{Change: "leave", Peer: "c"}}
		if got := m.Changes([]consensus.Peer{"a", "b", "c"}); !slices.Equal(got, want) {
			t.Errorf("changes are %v, want %v", got, want)
		}
	}
	byLink.Update(alive("a", "b", "c"), now)
	expectList(t, byLink, "a", "b", "c") // and may come back
}

func TestFixedMembersDoNotChange(t *testing.T) {
	m := New("b", []string{"c", "b", "a"}, forget)
	if m.Update(alive("b", "d"), time.Now()) {
		t.Error("a stranger changed a fixed list")
	}
	expectList(t, m, "c", "b", "a")
	line := topology.New(3)
	for _, edge := range [][2]int{{0, 1}, {1, 2}} {
		if err := line.Add(edge[0], edge[1], 1); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.Neighbours(line); !slices.Equal(got, []consensus.Peer{"c", "a"}) {
		t.Errorf("neighbours of the middle are %v", got)
	}
}

func TestEpochsAreEqualForEqualListsOnly(t *testing.T) {
	now := time.Now()
	a, b, c := New("a", nil, forget), New("b", nil, forget), New("ab", nil, forget)
	a.Update(alive("a", "b"), now)
	b.Update(alive("b", "a"), now)
	if a.Epoch() != b.Epoch() {
		t.Error("equal lists have different epochs")
	}
	if a.Epoch() == c.Epoch() {
		t.Error("a,b and ab have one epoch")
	}
}

func TestNamesOfFormerMembersAreDropped(t *testing.T) {
	m := New("b", nil, forget)
	now := time.Now()
	for i := range 100 {
		m.Update(alive("b", consensus.Peer(rune('c'+i))), now.Add(time.Duration(i)*2*forget))
	}
	if len(m.names) > 3 {
		t.Errorf("%d names are kept of 3 members", len(m.names))
	}
	if got := m.Name("b"); got != "name of b" {
		t.Errorf("b is called %q", got)
	}
}

// Peers that end up with the same members build the same symmetric, connected graph, whatever reports they missed.
func TestGraphsAgreeUnderChurn(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		kind := rapid.SampledFrom([]settings.GraphKind{"exponential", "ring", "full", "star"}).Draw(r, "graph")
		all := []consensus.Peer{"a", "b", "c", "d", "e", "f", "g", "h", "i"}
		now := time.Unix(1000, 0)
		lists := map[consensus.Peer]*View{}
		for _, p := range all {
			lists[p] = New(p, nil, forget)
		}
		present := all
		for range rapid.IntRange(1, 8).Draw(r, "changes") {
			present = rapid.Permutation(all).Draw(r, "order")[:rapid.IntRange(1, len(all)).Draw(r, "present")]
			for _, p := range present {
				if rapid.Bool().Draw(r, "hears") { // others miss this change
					lists[p].Update(alive(present...), now)
				}
			}
			now = now.Add(time.Duration(rapid.IntRange(0, 90).Draw(r, "seconds")) * time.Second)
		}
		for _, p := range present {
			lists[p].Update(alive(present...), now)
			lists[p].Refresh(now.Add(forget))
		}
		g := topology.New(1)
		if len(present) > 1 {
			var err error
			if g, err = (settings.Topology{Graph: kind}).Build(len(present), settings.Schedule{}); err != nil {
				r.Fatal(err)
			}
		}
		reached, next := map[consensus.Peer]bool{}, []consensus.Peer{present[0]}
		for len(next) > 0 {
			p := next[0]
			next = next[1:]
			if reached[p] {
				continue
			}
			reached[p] = true
			if lists[p].Epoch() != lists[present[0]].Epoch() {
				r.Fatalf("%s has the members %v, %s has %v", p, lists[p].list, present[0], lists[present[0]].list)
			}
			for _, q := range lists[p].Neighbours(g) {
				if !slices.Contains(lists[q].Neighbours(g), p) {
					r.Fatalf("%s is a neighbour of %s, and not the other way round", q, p)
				}
				next = append(next, q)
			}
		}
		if len(reached) != len(present) {
			r.Fatalf("%d of %d are reached", len(reached), len(present))
		}
	})
}
