package stepcost

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/batches/gradient"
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
			least = max(least, p.portion(s.Batch, load).Time)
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

func TestASlowTrainerGetsRowsOnlyIfItsCallEndsInTime(t *testing.T) {
	for callShare, want := range map[float64]int{0.01: 2, 0.05: 1, 0.5: 0, 0.95: 0} {
		fast := Trainer{Cost: protocol.Cost{Work: protocol.Second}, MicroBatches: 1, CallShare: callShare}
		slow := fast
		slow.Work *= 10
		d := divide(Batch{Parts: 32}, 1, []Trainer{fast, slow})
		if d.Portions[1].Count != want || d.Compute() > fast.Work {
			t.Errorf("with a call share of %v, the portions are %+v, want %d rows in the second", callShare, d.Portions, want)
		}
	}
}

func TestTrainersKeepTheirRowsUnlessOthersAreClearlyQuicker(t *testing.T) {
	for _, c := range []struct {
		slowdown  float64 // of the first trainer
		had, want [2]int
	}{
		{1.06, [2]int{50, 50}, [2]int{50, 50}},
		{1.5, [2]int{50, 50}, [2]int{40, 60}},
		{1.5, [2]int{41, 59}, [2]int{41, 59}},
		{1.06, [2]int{48, 52}, [2]int{48, 52}},
		{1.02, [2]int{48, 52}, [2]int{50, 50}}, // equal portions need no margin
		{1, [2]int{49, 51}, [2]int{50, 50}},
		{1, [2]int{49, 49}, [2]int{50, 50}}, // a third has left
		{1, [2]int{100, 0}, [2]int{50, 50}},
	} {
		trainers := slices.Repeat([]Trainer{{Cost: protocol.Cost{Work: protocol.Second}, MicroBatches: 1}}, 2)
		trainers[0].Work = trainers[0].Work.Times(c.slowdown)
		trainers[0].Had, trainers[1].Had = c.had[0], c.had[1]
		if p := divide(Batch{Parts: 100}, 1, trainers).Portions; [2]int{p[0].Count, p[1].Count} != c.want {
			t.Errorf("%+v: got %+v", c, p)
		}
	}
}

func TestADivisionHasEachRowOnceAndSplitsOnlyIfAllowed(t *testing.T) {
	for seed := range uint64(60) {
		rows := 1 + int(seed%7)
		s := randomStep(seed, 1+int(seed%5), rows, 1+int(seed%9), 0.1)
		s.Layout.Splits = seed%2 == 0
		c, first := s.Choose(), 0
		for i, p := range c.Portions {
			count := p.Count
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
	for mbit, want := range map[float64]gradient.Bits{10_000: 32, 2500: 16, 200: 8, 40: 4} {
		s := randomStep(1, 4, 2, 4, 0.1)
		s.Gradient = gradient.Shape{Size: 5 << 20, Coded: 5 << 20}
		for i := range s.Peers {
			s.Peers[i].Up = mbit * 1e6 / 8
			s.Peers[i].Overlap = UsualOverlap
		}
		if got := s.Choose().Bits; got != want {
			t.Errorf("%v Mbit/s get %d bits", mbit, got)
		}
	}
}

// typicalStep has four equal peers with an adapter of 38 million weights.
func typicalStep(seed uint64, mbit, overlap float64) Step {
	s := randomStep(seed, 4, 2, 4, 0.1)
	s.Gradient = gradient.Shape{Size: 38 << 20, Coded: 38 << 20}
	for i := range s.Peers {
		p := &s.Peers[i]
		p.Up, p.Down, p.Overlap = mbit*1e6/8, mbit*1e6/8, overlap
	}
	return s
}

func TestTheLastCallHidesAPartOfTheTransfer(t *testing.T) {
	for overlap, want := range map[float64]float64{0: 2.47, 0.5: 1.47, 1: 0.47} { // 1.5 gradients take 2.47 s
		s := typicalStep(1, 100, overlap)
		s.Batch.Sizes = nil
		if got := float64(s.Choose().Transfer) / float64(protocol.Second); math.Abs(got-want) > 0.01 {
			t.Errorf("with an overlap of %v, the transfer takes %v s", overlap, got)
		}
	}
}

func TestIdlePeersKeepEveryLinkBelowTwoGradients(t *testing.T) {
	for peers, want := range map[int]float64{4: 1.5, 5: 1.6, 8: 1.75, 16: 1.25, 64: 1.05} {
		s := typicalStep(1, 100, 0)
		s.Batch.Sizes, s.Layout.Splits = nil, false
		s.Peers = slices.Repeat(s.Peers[:1], peers)
		c := s.Choose()
		gradients := float64(c.Transfer) / float64(transfer(float64(s.Gradient.Bytes(c.Bits)), s.Peers[0].Up))
		if math.Abs(gradients-want) > 0.01 {
			t.Errorf("with %d peers, the busiest link carries %v gradients", peers, gradients)
		}
	}
}

func TestASlowLinkFavoursOneLongCall(t *testing.T) {
	byRows := map[float64]int{}
	for seed := range uint64(20) {
		for _, mbit := range []float64{100, 10_000} {
			if typicalStep(seed, mbit, 0.7).Choose().Unit == 1 {
				byRows[mbit]++
			}
		}
	}
	if byRows[100] >= byRows[10_000] {
		t.Errorf("the steps that divide rows, by Mbit/s: %v", byRows)
	}
}

func TestTheLongestCallComesLast(t *testing.T) {
	b := Batch{Parts: 3, Sizes: &Sizes{Padded: []int{30, 10, 20}}, Usual: 60}
	calls, load := Trainer{MicroBatches: 3}.Calls(b, []int{0, 1, 2}, false)
	if len(calls) != 3 || calls[2][0] != 0 || load.Last != 30 {
		t.Errorf("got %v and %+v", calls, load)
	}
}

func TestACallThatLeavesRowsToAnotherHasAPowerOfTwo(t *testing.T) {
	trimmed := slices.Concat(slices.Repeat([]int{256}, 6), slices.Repeat([]int{64}, 7))
	b := Batch{Parts: 13, Sizes: &Sizes{Padded: slices.Repeat([]int{256}, 13), Trimmed: trimmed}, Usual: 13 * 256}
	for callShare, want := range map[float64][]int{0.01: {2, 4, 7}, 0.5: {13}} {
		calls, _ := Trainer{MicroBatches: 1, CallShare: callShare}.Calls(b, Rows(nil, 0, 13), true)
		var counts []int
		for _, rows := range calls {
			counts = append(counts, len(rows))
		}
		if slices.Sort(counts); !slices.Equal(counts, want) {
			t.Errorf("with a call share of %v, the calls are %v", callShare, calls)
		}
	}
}

func BenchmarkChoose(b *testing.B) {
	s := randomStep(1, 8, 32, 16, 0.1)
	for b.Loop() {
		s.Choose()
	}
}

func TestASingleWorkerLetsAnotherPeerSumSoThatItWaitsForItsLink(t *testing.T) {
	for mbit, wantsHelp := range map[float64]bool{1000: true, 10: false} { // the other's uplink
		s := randomStep(1, 4, 2, 2, 0.1)
		s.Gradient = gradient.Shape{Size: 38 << 20, Coded: 38 << 20}
		s.MinBits = gradient.Exact
		s.Peers[0].Up = 1000e6 / 8
		s.Peers[1] = Peer{Up: mbit * 1e6 / 8, Busy: true}
		if c := s.Choose(); !c.Sums[0] || c.Sums[1] != wantsHelp {
			t.Errorf("at %v Mbit/s, the owners are %v", mbit, c.Sums)
		}
	}
}

func TestAPeerThatHasItsRowsGetsAPortionWhoseTimeCounts(t *testing.T) {
	s := randomStep(1, 1, 8, 2, 0)
	s.Batch = Batch{Parts: 8}
	s.Peers[1].Work *= 100
	if c := s.Choose(); c.Portions[1].Count != 0 {
		t.Fatalf("the slow peer gets %+v", c.Portions[1])
	}
	s.Peers[1].HasRows = true
	if c := s.Choose(); c.Portions[0].Count != 7 || c.Portions[1].Count != 1 || c.Compute() != 100*protocol.Second {
		t.Errorf("got %+v", c.Portions)
	}
}
