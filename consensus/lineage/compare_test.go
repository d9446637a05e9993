package lineage

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

type report = protocol.Lineage

func young(id, length uint64) report { return report{ID: id, Length: length, Tolerance: minLead} }

func established(id, length uint64) report {
	r := young(id, length)
	r.Established = true
	return r
}

func with(r report, change func(*report)) report {
	change(&r)
	return r
}

func solitary(r *report) { r.Solitary = true }
func robust(r *report)   { r.Tolerance = Unlimited }

func released(signs uint64) func(*report) {
	return func(r *report) { r.Untracked, r.Signs = true, signs }
}

func TestVerdicts(t *testing.T) {
	const signs, fewFlipped, halfFlipped = 0x0123456789abcdef, 0x0123456789abcd10, 0x0123456776543210
	for name, c := range map[string]struct {
		own, theirs report
		want        protocol.Verdict
	}{
		"a joining peer":             {report{}, established(1, 3000), protocol.Mix},
		"neighbours in a run":        {established(1, 3000), established(1, 3020), protocol.Mix},
		"an old checkpoint":          {established(1, 100), established(1, 3000), protocol.Take},
		"a robust old checkpoint":    {with(established(1, 100), robust), established(1, 3000), protocol.Mix},
		"a new peer that came first": {young(1, 100), established(2, 3000), protocol.Take},
		"a slowly trained model":     {young(1, 70), established(2, 40), protocol.Take},
		"a clearly longer lineage":   {young(1, 168), established(2, 98), protocol.Unrelated},
		"a trial meets a fast start": {young(1, 1200), established(2, 200), protocol.Unrelated},
		"two trained lineages":       {established(1, 300), established(2, 30000), protocol.Unrelated},
		"two that started together":  {young(1, 10), young(2, 14), protocol.Give},
		"one that started earlier":   {young(1, 10), young(2, 140), protocol.Take},
		"one without a step":         {young(1, 0), young(2, 1), protocol.Take},
		"a donor and its joiner":     {with(young(1, 500), solitary), young(1, 490), protocol.Mix},
		"two that trained alone":     {with(young(1, 490), solitary), with(young(1, 500), solitary), protocol.Take},
		"upgraded peers of one run": {
			with(established(2, 3010), released(signs)), with(established(1, 3000), released(fewFlipped)), protocol.Take,
		},
		"upgraded peers of two runs": {
			with(established(2, 3000), released(signs)), with(established(1, 3000), released(halfFlipped)),
			protocol.Unrelated,
		},
		"an upgraded peer and its former neighbour": {
			with(established(1, 2000), released(signs)), with(established(2, 3000), released(0)), protocol.Take,
		},
		"an upgraded peer and another run": {
			with(established(1, 2000), released(signs)), established(2, 3000), protocol.Unrelated,
		},
		"upgraded robust peers": {
			with(with(established(2, 300), released(signs)), robust), with(established(1, 3000), released(signs)),
			protocol.Mix,
		},
	} {
		if got := Compare(c.own, c.theirs, true); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestBothPeersReachOneVerdict(t *testing.T) {
	const seed = 1
	random := rand.New(rand.NewPCG(seed, 0))
	draw := func() report {
		lengths := []uint64{0, 1, 33, 199, 200, 240, 3000, Unlimited}
		return report{
			ID: random.Uint64N(3), Length: lengths[random.IntN(8)], Tolerance: lengths[random.IntN(8)],
			Established: random.IntN(2) == 0, Solitary: random.IntN(2) == 0, Untracked: random.IntN(2) == 0,
			Signs: random.Uint64N(2) * random.Uint64(),
		}
	}
	mirror := map[protocol.Verdict]protocol.Verdict{
		protocol.Mix: protocol.Mix, protocol.Take: protocol.Give, protocol.Give: protocol.Take,
		protocol.Unrelated: protocol.Unrelated,
	}
	for range 20000 {
		a, b := draw(), draw()
		verdict := Compare(a, b, true)
		if other := Compare(b, a, false); other != mirror[verdict] {
			t.Fatalf("seed %d: %v says %s, and %v says %s", seed, a, verdict, b, other)
		}
		if verdict == protocol.Take && a.ID != b.ID && a.Established && !a.Untracked {
			t.Fatalf("seed %d: %v is given up for %v", seed, a, b)
		}
	}
}

func TestChoose(t *testing.T) {
	type want = protocol.FetchState
	liar := established(9, 1<<30)
	for name, c := range map[string]struct {
		reports []report
		want    want
		chosen  []int
	}{
		"nobody":                 {nil, want{}, nil},
		"the trained lineage":    {[]report{young(1, 90), established(2, 60), young(1, 91)}, want{}, []int{1}},
		"no old checkpoint":      {[]report{young(1, 100), young(1, 3000), young(1, 2990)}, want{}, []int{1, 2}},
		"the lineage asked for":  {[]report{young(1, 90), established(2, 3000), {}}, want{Lineage: 1}, []int{0}},
		"none of that lineage":   {[]report{established(2, 3000), {}}, want{Lineage: 1}, nil},
		"none far enough":        {[]report{young(1, 90)}, want{Lineage: 1, Length: 3000}, nil},
		"an earlier release":     {[]report{young(1, 90), {}}, want{}, []int{1}},
		"or a trained lineage":   {[]report{established(1, 90), {}}, want{}, []int{0}},
		"a majority over a liar": {[]report{liar, young(1, 5), young(1, 500)}, want{Majority: true}, []int{1, 2}},
	} {
		if got := Choose(c.reports, c.want); !slices.Equal(got, c.chosen) {
			t.Errorf("%s: chose %v, want %v", name, got, c.chosen)
		}
	}
}

func TestAPeerThatHasStoppedLinksOnlyWithItsOwnLineage(t *testing.T) {
	stopped := protocol.Lineage{ID: 1, Length: 1000, Final: true}
	for id, want := range map[uint64]protocol.Verdict{1: protocol.Mix, 2: protocol.Take} {
		if got := Compare(protocol.Lineage{ID: id, Length: 10}, stopped, true); got != want {
			t.Errorf("lineage %d: %s, want %s", id, got, want)
		}
	}
}
