package stepcost

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/gradient"
)

// randomStep has equal peers, whose whole step takes 8 s.
func randomStep(seed uint64, microBatches, rows, peers int, callShare float64) Step {
	r, sizes := rand.New(rand.NewPCG(seed, 0)), &Sizes{}
	for i := range microBatches {
		for range rows {
			sizes.Trimmed = append(sizes.Trimmed, 50+r.IntN(200))
		}
		sizes.Padded = append(sizes.Padded, slices.Repeat([]int{slices.Max(sizes.Trimmed[i*rows:])}, rows)...)
	}
	t := Trainer{Cost: protocol.Cost{Work: 8 * protocol.Second}, MicroBatches: microBatches, CallShare: callShare}
	return Step{
		Batch:  Batch{Parts: microBatches * rows, Sizes: sizes, Usual: float64(sizes.Total())},
		Layout: protocol.Layout{MicroBatches: microBatches, Rows: microBatches * rows, Splits: true},
		Peers:  slices.Repeat([]Peer{{Trainer: t}}, peers),
	}
}

// shortest tries every division of the rows.
func shortest(s Step, portions [][]int, row int) (least protocol.Duration) {
	for i, p := range s.Peers {
		if row == s.Batch.Parts {
			_, load := p.Calls(s.Batch, slices.Clone(portions[i]), true)
			least = max(least, p.time(s.Batch, load))
			continue
		}
		portions[i] = append(portions[i], row)
		if time := shortest(s, portions, row+1); i == 0 || time < least {
			least = time
		}
		portions[i] = portions[i][:len(portions[i])-1]
	}
	return least
}

func TestTheSearchComesCloseToTheBestDivision(t *testing.T) {
	for _, callShare := range []float64{0.01, 0.5} {
		var found, best protocol.Duration
		for seed := range uint64(12) {
			s := randomStep(seed, 4, 2, 2+int(seed%2), callShare)
			s.Peers[0].Work *= protocol.Duration(1 + seed%3/2)
			found += s.Choose().Compute()
			best += shortest(s, make([][]int, len(s.Peers)), 0)
		}
		if found < best || found > best.Times(1.03) {
			t.Errorf("with a call share of %v, the steps take %v instead of %v", callShare, found, best)
		}
	}
}

func TestADivisionHasEachRowOnceAndSplitsOnlyIfAllowed(t *testing.T) {
	for seed := range uint64(60) {
		rows := 1 + int(seed%7)
		s := randomStep(seed, 1+int(seed%5), rows, 1+int(seed%9), 0.1)
		s.Layout.Splits = seed%2 == 0
		c, first := s.Choose(), 0
		for i, count := range c.Counts {
			_, load := s.Peers[i].Calls(s.Batch, Rows(c.Order, first, count), false)
			if first += count; !s.Layout.Splits && load.Calls*rows != count {
				t.Errorf("seed %d: %+v splits a micro-batch", seed, c)
			}
		}
		if first != s.Batch.Parts || !slices.Equal(slices.Sorted(slices.Values(c.Order)), Rows(nil, 0, first)) {
			t.Errorf("seed %d: got %+v", seed, c)
		}
	}
}

func TestASlowerLinkGetsFewerBits(t *testing.T) {
	for mbit, want := range map[float64]gradient.Bits{2000: 32, 800: 16, 100: 8} {
		s := randomStep(1, 4, 2, 4, 0.1)
		s.Gradient = gradient.Shape{Size: 5 << 20, Coded: 5 << 20}
		for i := range s.Peers {
			s.Peers[i].Up = mbit * 1e6 / 8
		}
		if got := s.Choose().Bits; got != want {
			t.Errorf("%v Mbit/s get %d bits", mbit, got)
		}
	}
}

func BenchmarkChoose(b *testing.B) {
	s := randomStep(1, 8, 32, 16, 0.1)
	for b.Loop() {
		s.Choose()
	}
}
