package ledger

import (
	"math"
	"runtime"
	"testing"
	"weak"

	"pgregory.net/rapid"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/internal/test/property"
)

// The receiver counts exactly what the sender gave, despite lost and duplicated messages.
func TestLedgersLoseNothing(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		var sender, receiver Ledger
		given, taken := 0.0, 0.0
		for seq := uint64(1); seq <= 60; seq++ {
			amount := float64(rapid.IntRange(1, 9).Draw(r, "amount"))
			sender.Give(seq, []float32{float32(amount)}, amount)
			given += amount
			e := sender.Attach(protocol.Estimate{Seq: seq})
			for range rapid.IntRange(0, 2).Draw(r, "arrives") {
				if more, reason := receiver.Take(e); reason == "" {
					taken += more.Weight
					if float64(more.Vector[0]) != more.Weight {
						r.Fatalf("took %v with the weight %v", more.Vector, more.Weight)
					}
				}
			}
			if rapid.Bool().Draw(r, "answers") {
				sender.Acknowledge(receiver.seen)
			}
		}
		if more, reason := receiver.Take(sender.Attach(protocol.Estimate{Seq: 61})); reason == "" {
			taken += more.Weight
		}
		if taken != given {
			r.Fatalf("%v was given and %v taken", given, taken)
		}
	})
	// After the sender reopens its ledger, the receiver counts from the new base and rejects older sums.
	var sender, receiver Ledger
	sender.Give(1, []float32{2}, 1)
	early := sender.Attach(protocol.Estimate{Seq: 1})
	if _, reason := receiver.Take(early); reason != "" {
		t.Fatal(reason)
	}
	sender = Ledger{base: 2}
	sender.Give(4, []float32{3}, 1)
	more, reason := receiver.Take(sender.Attach(protocol.Estimate{Seq: 4}))
	if reason != "" || more.Weight != 1 || more.Vector[0] != 3 {
		t.Errorf("reopened ledger: %v, %q", more, reason)
	}
	early.Seq = 5
	if _, reason := receiver.Take(early); reason != protocol.ReasonNoBase {
		t.Errorf("sum with the old base: %q", reason)
	}
}

// Sums are acknowledged in time and memory stays bounded, however many estimates are in transit.
func TestLedgersUnderHighLatency(t *testing.T) {
	for _, transit := range []int{1, 7, 20, 150} {
		for _, every := range []uint64{1, 10} { // sender's estimates per acknowledgement
			var sender, receiver Ledger
			var there, back []protocol.Estimate
			longest := 0.0
			for seq := uint64(1); seq <= 4000; seq++ {
				sender.Give(seq, []float32{1}, 1)
				there = append(there, sender.Attach(protocol.Estimate{Seq: seq}))
				longest = max(longest, there[len(there)-1].Weight)
				if seq%every == 0 {
					back = append(back, receiver.Attach(protocol.Estimate{Seq: seq}))
				}
				if len(there) > transit {
					receiver.Take(there[0])
					there = there[1:]
				}
				if len(back) > (transit+int(every)-1)/int(every) {
					sender.Acknowledge(back[0].Answer)
					back = back[1:]
				}
			}
			if bound := 6*float64(transit) + 4*float64(every) + 4; longest > bound || len(receiver.taken) > 16 {
				t.Errorf("%d in transit, one acknowledgement in %d: a sum of %v deltas, want at most %v; %d sums kept",
					transit, every, longest, bound, len(receiver.taken))
			}
		}
	}
}

// Close returns the exact uncounted weight and a proportional vector, even for merged deltas.
func TestCloseReturnsUncountedDeltas(t *testing.T) {
	for counted := uint64(0); counted <= 100; counted++ {
		var sender Ledger
		for seq := uint64(1); seq <= 100; seq++ {
			sender.Give(seq, []float32{3 * float32(seq)}, float64(seq))
		}
		back := sender.Close(counted)
		if want := float64(100*101/2 - counted*(counted+1)/2); back.Weight != want {
			t.Errorf("%d counted: %v came back, want %v", counted, back.Weight, want)
		} else if want > 0 && math.Abs(float64(back.Vector[0])/want-3) > 1e-5 {
			t.Errorf("%d counted: the amount %v with the weight %v, want three times that", counted, back.Vector, want)
		}
	}
}

func TestAcknowledgedVectorsAreFreed(t *testing.T) {
	var l Ledger
	l.Give(1, make([]float32, 100), 1)
	l.Give(2, make([]float32, 100), 1)
	first := weak.Make(&l.given[0].Vector[0])
	l.Acknowledge(1)
	if runtime.GC(); first.Value() != nil || l.Unsent().Weight != 1 {
		t.Error("want only the second delta to remain")
	}
}
