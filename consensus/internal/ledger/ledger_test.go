package ledger

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/protocol"
)

// What one end takes is what the other gave, whatever is lost or repeated on the way.
func TestLedgersLoseNothing(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var giver, taker Ledger
		given, taken := 0.0, 0.0
		for seq := uint64(1); seq <= 60; seq++ {
			amount := float64(rapid.IntRange(1, 9).Draw(r, "amount"))
			giver.Give(seq, []float32{float32(amount)}, amount)
			given += amount
			e := giver.Attach(protocol.Estimate{Seq: seq})
			for range rapid.IntRange(0, 2).Draw(r, "arrives") {
				if more, reason := taker.Take(e); reason == "" {
					taken += more.Weight
					if float64(more.Vector[0]) != more.Weight {
						r.Fatalf("took %v with the weight %v", more.Vector, more.Weight)
					}
				}
			}
			if rapid.Bool().Draw(r, "answers") {
				giver.Acknowledge(taker.seen)
			}
		}
		if more, reason := taker.Take(giver.Attach(protocol.Estimate{Seq: 61})); reason == "" {
			taken += more.Weight
		}
		if taken != given {
			r.Fatalf("%v was given and %v taken", given, taken)
		}
	})
	// One end that opens its ledger anew names where, and the other one counts from there. What is on its way
	// from before is not counted any more.
	var giver, taker Ledger
	giver.Give(1, []float32{2}, 1)
	early := giver.Attach(protocol.Estimate{Seq: 1})
	if _, reason := taker.Take(early); reason != "" {
		t.Fatal(reason)
	}
	giver = Ledger{base: 2}
	giver.Give(4, []float32{3}, 1)
	more, reason := taker.Take(giver.Attach(protocol.Estimate{Seq: 4}))
	if reason != "" || more.Weight != 1 || more.Vector[0] != 3 {
		t.Errorf("a ledger opened anew: %v, %q", more, reason)
	}
	early.Seq = 5
	if _, reason := taker.Take(early); reason != protocol.ReasonNoBase {
		t.Errorf("a sum from before: %q", reason)
	}
}

// However many estimates are on their way, sums are answered in time and stay short.
func TestLedgersOverLongLinks(t *testing.T) {
	for _, way := range []int{1, 7, 20, 150} {
		for _, every := range []uint64{1, 10} { // estimates of the giver for one of the taker
			var giver, taker Ledger
			var there, back []protocol.Estimate
			longest := 0.0
			for seq := uint64(1); seq <= 4000; seq++ {
				giver.Give(seq, []float32{1}, 1)
				there = append(there, giver.Attach(protocol.Estimate{Seq: seq}))
				longest = max(longest, there[len(there)-1].Weight)
				if seq%every == 0 {
					back = append(back, taker.Attach(protocol.Estimate{Seq: seq}))
				}
				if len(there) > way {
					taker.Take(there[0])
					there = there[1:]
				}
				if len(back) > (way+int(every)-1)/int(every) {
					giver.Acknowledge(back[0].Answer)
					back = back[1:]
				}
			}
			if bound := 6*float64(way) + 4*float64(every) + 4; longest > bound || len(taker.taken) > 16 {
				t.Errorf("%d on the way, %d for one: a sum of %v gifts, want at most %v; %d sums kept",
					way, every, longest, bound, len(taker.taken))
			}
		}
	}
}

// A peer that leaves may have stopped counting long ago: what it has not counted comes back, to the last bit of
// its weight, and amounts in that proportion.
func TestLedgersSettleLate(t *testing.T) {
	for counted := uint64(0); counted <= 100; counted++ {
		var giver Ledger
		for seq := uint64(1); seq <= 100; seq++ {
			giver.Give(seq, []float32{3 * float32(seq)}, float64(seq))
		}
		back := giver.Close(counted)
		if want := float64(100*101/2 - counted*(counted+1)/2); back.Weight != want {
			t.Errorf("%d counted: %v came back, want %v", counted, back.Weight, want)
		} else if want > 0 && math.Abs(float64(back.Vector[0])/want-3) > 1e-5 {
			t.Errorf("%d counted: the amount %v with the weight %v, want three times that", counted, back.Vector, want)
		}
	}
}
