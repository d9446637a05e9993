package codec

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

const size = 40

var kinds = []vec.CodecKind{vec.BF16, vec.Int8, vec.TopK, vec.Slim, vec.Fragment}

// end is one end of a link. Both ends are named "a", since only the sender's name matters.
type end struct {
	*Coder
	link Link
}

func newEnd(kind vec.CodecKind) *end {
	return &end{Coder: New(vec.Codec{Kind: kind}.WithDefaults(), "a", size, false)}
}

func (e *end) send(seq uint64, x []float32) protocol.Estimate {
	defer e.Resolve(&e.link, seq, true)
	return e.Encode(&e.link, protocol.Estimate{Seq: seq, Params: x}, false)
}

func ramp(scale float32) []float32 {
	x := make([]float32, size)
	for i := range x {
		x[i] = scale * float32(i%7-3)
	}
	return x
}

func TestErrorFeedbackConverges(t *testing.T) {
	for _, kind := range kinds {
		sender, receiver := newEnd(kind), newEnd(kind)
		var e protocol.Estimate
		for seq := range uint64(100) {
			e = sender.send(seq+1, ramp(float32(min(seq, 2))))
			if reason, _ := receiver.Decode(&receiver.link, "a", &e); reason != "" {
				t.Fatalf("%s: estimate %d: %s", kind, e.Seq, reason)
			}
		}
		if d := vec.Distance(e.Params, ramp(2)); d > 1e-4 {
			t.Errorf("%s: the receiver ends %v from a constant estimate", kind, d)
		}
	}
}

func TestMissingBaseCausesFullEstimate(t *testing.T) {
	sender, receiver := newEnd(vec.Int8), newEnd(vec.Int8)
	sender.send(1, ramp(1)) // lost
	e := sender.send(2, ramp(2))
	if reason, resync := receiver.Decode(&receiver.link, "a", &e); reason != protocol.ReasonNoBase || !resync {
		t.Fatalf("got %q, resync %t", reason, resync)
	}
	report := receiver.send(1, ramp(0))
	if _, resync := sender.Decode(&sender.link, "a", &report); !resync {
		t.Error("the sender does not resynchronise")
	}
	if e = sender.send(3, ramp(3)); !slices.Equal(e.Params, ramp(3)) {
		t.Errorf("sent %v, want the full estimate", e)
	}
}
