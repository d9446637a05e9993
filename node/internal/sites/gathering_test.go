package sites

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/train/data"
)

// sheet returns a table with its own mean, classes and categories.
func sheet(t *testing.T, site, rows int) *data.Sheet {
	t.Helper()
	text := "x,c,y\n"
	for i := range rows {
		text += fmt.Sprintf("%d,c%d,k%d\n", 10*site+i%7, site+i%2, site+i/2%2)
	}
	path := filepath.Join(t.TempDir(), "t.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := data.ReadSheet(t.Context(), path, data.Table{Label: "y", Fraction: 0.2, MinRows: 10})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// simulated is a site that is up from one tick to another, and has the address of one other site.
type simulated struct {
	Self
	from, until int // until is 0 if it stays
	contact     int

	*Gathering
	fixed *Fixed
}

// simulate runs sites in virtual time. Messages are lost at random.
func simulate(t *testing.T, random *rand.Rand, all []*simulated) {
	t.Helper()
	for tick := range 300 {
		now := time.Unix(1e9, 0).Add(time.Duration(tick) * pollInterval)
		up := func(s *simulated) bool { return s.Gathering != nil && (s.until == 0 || tick < s.until) }
		for _, i := range random.Perm(len(all)) {
			s, other := all[i], all[all[i].contact]
			var err error
			if tick == s.from {
				s.Gathering, err = NewGathering(s.Self, now)
			}
			if up(s) && up(other) && s != other && random.IntN(10) > 0 {
				if err = other.Hear(s.Peer, s.Message(other.Peer, now), now); err == nil {
					err = s.Hear(other.Peer, other.Message(s.Peer, now), now)
				}
			}
			if up(s) && err == nil {
				names, _, needed := s.Status(now)
				s.fixed, err = s.Decide(now, len(names) >= needed)
			}
			if err != nil {
				t.Fatalf("%s at tick %d: %v", s.Name, tick, err)
			}
		}
	}
}

func newSite(name string, s *data.Sheet, needs int) *simulated {
	return &simulated{Self: Self{Peer: consensus.Peer(name), Name: name, Sheet: s, Needs: needs}}
}

func TestTheSchemaDoesNotDependOnTheOrderInWhichSitesStart(t *testing.T) {
	t.Parallel()
	var sheets []*data.Sheet
	for i, rows := range []int{500, 80, 80, 200, 60} {
		sheets = append(sheets, sheet(t, i, rows))
	}
	var want *data.Schema
	for seed := range testkit.Scale[uint64](6, 30) {
		random := rand.New(rand.NewPCG(seed, 0))
		var all []*simulated
		for i, k := range random.Perm(len(sheets)) {
			s := newSite(fmt.Sprint("p", random.Uint32()), sheets[k], len(sheets))
			s.from, s.contact = random.IntN(200), random.IntN(max(i, 1)) // a tree
			all = append(all, s)
		}
		simulate(t, random, all)
		for _, s := range all {
			if s.fixed == nil || len(s.fixed.Founders) != len(all) {
				t.Fatalf("seed %d: %s has %+v", seed, s.Name, s.fixed)
			}
			if want == nil {
				want = s.fixed.Schema
			}
			if !reflect.DeepEqual(s.fixed.Schema, want) {
				t.Fatalf("seed %d: %s has %+v, want %+v", seed, s.Name, s.fixed.Schema, want)
			}
		}
	}
	if len(want.Classes) != 6 || len(want.Categories["c"]) != 6 {
		t.Errorf("the schema is %+v", want)
	}
}

// Whenever a site with a lower ID arrives, it takes part or adopts the schema.
func TestNoSecondSchemaIsFixed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, b, c := sheet(t, 0, 100), sheet(t, 1, 100), sheet(t, 2, 100)
	for from := range 30 {
		all := []*simulated{newSite("b", b, 0), newSite("c", c, 0), newSite("a", a, 0)}
		all[2].from, all[2].contact = from, 1
		simulate(t, rand.New(rand.NewPCG(uint64(from), 0)), all)
		if all[0].fixed.Digest != all[1].fixed.Digest || all[0].fixed.Digest != all[2].fixed.Digest {
			t.Errorf("seed %d: the sites have %+v, %+v and %+v", from, all[0].fixed, all[1].fixed, all[2].fixed)
		}
	}
}

func TestASiteThatLeavesIsLeftOut(t *testing.T) {
	t.Parallel()
	all := []*simulated{
		newSite("b", sheet(t, 1, 100), 0), newSite("a", sheet(t, 0, 100), 3), newSite("c", sheet(t, 2, 100), 0),
	}
	all[1].until, all[2].from = 5, 4
	simulate(t, rand.New(rand.NewPCG(1, 0)), all)
	if f := all[2].fixed; f == nil || fmt.Sprint(f.Founders, f.Schema.Classes) != "[b c] [k1 k2 k3]" {
		t.Errorf("the schema is %+v", f)
	}
}

func TestEqualTablesKeepTheirOwnSchema(t *testing.T) {
	t.Parallel()
	tiny := sheet(t, 0, 30)
	own, err := tiny.Schema()
	if err != nil {
		t.Fatal(err)
	}
	all := []*simulated{newSite("a", tiny, 2), newSite("b", tiny, 2)}
	if simulate(t, rand.New(rand.NewPCG(1, 0)), all); all[1].fixed.Digest != Digest(own) {
		t.Errorf("the schema is %+v, want %+v", all[1].fixed, own)
	}
	if f := all[1].fixed; f.Schema == nil || f.Schema.Alone {
		t.Errorf("the offer is %+v", f)
	}
}

func TestASiteWithTooFewRowsDoesNotCount(t *testing.T) {
	t.Parallel()
	now := time.Now()
	var both []*Gathering
	for i, rows := range []int{100, 8} {
		g, err := NewGathering(newSite(fmt.Sprint("p", i), sheet(t, i, rows), 2).Self, now)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, g)
	}
	for i := range 4 {
		from, to := both[i%2], both[1-i%2]
		if err := to.Hear(from.self.Peer, from.Message(to.self.Peer, now), now); err != nil {
			t.Fatal(err)
		}
	}
	if ready, small, needed := both[0].Status(now); fmt.Sprint(ready, small, needed) != "[p0] [p1] 2" {
		t.Errorf("ready: %q; too small: %q; needed: %d", ready, small, needed)
	}
	if _, err := both[1].Decide(now.Add(Quiet), false); !errors.Is(err, ErrFewRows) {
		t.Errorf("the small site gets %v", err)
	}
}

func TestMessagesHaveLimits(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	with := func(summary string) string {
		return fmt.Sprintf(`{"sites":[{"peer":"b","name":"b","beat":1,"digest":%q,"summary":%s}]}`,
			hash([]byte(summary)), summary)
	}
	categories := func(n int) string {
		var list strings.Builder
		for i := range n {
			fmt.Fprintf(&list, `"%x",`, i)
		}
		return with(`{"label":"y","rows":99,"columns":[{"name":"c","text":true,"categories":[` + list.String() + `""]}]}`)
	}
	now := time.Now()
	g, err := NewGathering(newSite("a", sheet(t, 0, 100), 0).Self, now)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		categories(1e6):   "values: at most",
		categories(20000): "more than 16384 categories",
		`{"sites":[` + strings.Repeat("{},", 2000) + `{}]}`:    "more than 1024 sites",
		strings.Repeat("[", 1e5):                               "malformed",
		with(`{"rows":"many"}`):                                "malformed",
		with(`{"classes":["\u001b[2J"]}`):                      "control characters",
		`{"sites":[{"peer":"b","name":"\u001b[2J","beat":1}]}`: "invalid name",
		`{"fixed":{"from":"\n"}}`:                              "not printable",
		`{"fixed":{"schema":{"columns":["a"]}}}`:               "its schema is invalid",
	} {
		if err := g.Hear("b", []byte(text), now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", text, err, want)
		}
	}
	if fixed, err := g.Decide(now.Add(Quiet), true); err != nil || fixed == nil || len(fixed.Founders) != 1 {
		t.Errorf("after these messages the site has %+v, %v", fixed, err)
	}
}
