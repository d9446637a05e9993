package pool

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// QLoRA of a 32B model with 512 tokens, on an RTX 4090 with an NVMe disk and a link of 1 Gbit/s.
var (
	job32B = Job{Layers: 64, Activation: 5.2e6, Gradient: 2.1e6, Calls: 4}
	small  = Member{Room: 16, Forward: 0.0045, Read: 0.084, Rate: 125e6}
)

func members(count int, change func(i int, m *Member)) []Member {
	all := slices.Repeat([]Member{small}, count)
	for i := range all {
		change(i, &all[i])
	}
	return all
}

func countsOf(p Pipeline) (counts []int) {
	for _, s := range p.Stages {
		counts = append(counts, s.Count)
	}
	return counts
}

func TestDivide(t *testing.T) {
	for name, test := range map[string]struct {
		members []Member
		want    [][]int
	}{
		"equal": {members(4, func(int, *Member) {}), [][]int{{16, 16, 16, 16}}},
		"by memory": {
			members(3, func(i int, m *Member) { m.Room = []int{40, 8, 40}[i] }), [][]int{{28, 8, 28}},
		},
		"by speed": {
			members(2, func(i int, m *Member) { m.Room, m.Forward = 60, m.Forward*[]float64{1, 3}[i] }), [][]int{{48, 16}},
		},
		"two pipelines":         {members(8, func(int, *Member) {}), [][]int{{16, 16, 16, 16}, {16, 16, 16, 16}}},
		"too little for all":    {members(3, func(int, *Member) {}), [][]int{{16, 16, 16}}},
		"a very slow processor": {members(5, func(i int, m *Member) { m.Forward *= []float64{1, 1, 1, 1, 50}[i] }), [][]int{{16, 16, 16, 16}}},
		"a very slow link":      {members(5, func(i int, m *Member) { m.Rate /= []float64{100, 1, 1, 1, 1}[i] }), [][]int{{16, 16, 16, 16}}},
	} {
		var got [][]int
		for _, p := range Divide(job32B, test.members, false) {
			got = append(got, countsOf(p))
		}
		if !slices.EqualFunc(got, test.want, slices.Equal) {
			t.Errorf("%s: the stages have %v layers, want %v", name, got, test.want)
		}
	}
}

func TestPays(t *testing.T) {
	for name, test := range map[string]struct {
		tokens, rate, read float64 // factors
		want               bool
	}{
		"1 Gbit/s against a disk":     {1, 1, 1, true},
		"1 Gbit/s against memory":     {1, 1, 0.15, false},
		"100 Mbit/s":                  {1, 0.1, 1, false},
		"100 Mbit/s and 2,048 tokens": {4, 0.1, 1, false},
		"reading hides behind work":   {32, 100, 1, false},
	} {
		j := job32B
		j.Activation *= test.tokens
		p := Divide(j, members(4, func(_ int, m *Member) {
			m.Forward *= test.tokens
			m.Rate *= test.rate
			m.Read *= test.read
		}), false)[0]
		if p.Pays() != test.want {
			t.Errorf("%s: a call takes %.2f s against %.2f s, and Pays() = %v", name, p.Pooled, p.Alone, p.Pays())
		}
	}
}

func TestStagesFitAndFollowEachOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		figure := rapid.Float64Range(minFigure, maxFigure)
		j := Job{
			Layers: rapid.IntRange(1, 80).Draw(t, "layers"), Calls: rapid.IntRange(1, 9).Draw(t, "calls"),
			Activation: figure.Draw(t, "activation"), Gradient: figure.Draw(t, "gradient"),
		}
		all := members(rapid.IntRange(1, 9).Draw(t, "members"), func(_ int, m *Member) {
			*m = Member{rapid.IntRange(0, j.Layers-1).Draw(t, "room"), figure.Draw(t, "forward"), figure.Draw(t, "read"), figure.Draw(t, "rate")}
		})
		var placed []int
		for _, p := range Divide(j, all, rapid.Bool().Draw(t, "useAll")) {
			placed = append(placed, p.Members...)
			next := 0
			for _, s := range p.Stages {
				if s.First != next || s.Count < 1 || s.Count > all[s.Member].Room || !slices.Contains(p.Members, s.Member) {
					t.Fatalf("%+v does not fit %+v", s, p)
				}
				next += s.Count
			}
			if next > j.Layers || !(p.Pooled > 0 && p.Alone > 0) || math.IsInf(p.Pooled+p.Alone, 0) {
				t.Fatalf("%+v is no pipeline of %d layers", p, j.Layers)
			}
		}
		if slices.Sort(placed); len(placed) != len(all) || len(slices.Compact(placed)) != len(all) {
			t.Fatalf("the pipelines have the members %v of %d", placed, len(all))
		}
	})
}
