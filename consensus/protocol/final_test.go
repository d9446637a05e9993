package protocol

import (
	"reflect"
	"testing"
)

func TestRecordsHaveATotalOrder(t *testing.T) {
	ordered := []*Final{
		{Source: "z", StoppedAt: 7},
		{Source: "z", Contributors: []Peer{"x", "y", "z"}},
		{Source: "a", Contributors: []Peer{"a", "b"}, Hash: 1},
		{Source: "a", Contributors: []Peer{"a", "b"}, Hash: 2},
		{Source: "b", Contributors: []Peer{"a", "b"}},
		{Source: "a"},
		{Source: "b", Shortfall: 50},
		{Source: "a", Contributors: []Peer{"a", "b", "c", "d"}, Shortfall: 51},
		nil,
	}
	for i, first := range ordered {
		for k, second := range ordered {
			if got := first.Precedes(second); got != (i < k) {
				t.Errorf("%+v precedes %+v: %t", first, second, got)
			}
		}
	}
}

func TestTheHashCoversTheOrderOfTheParts(t *testing.T) {
	seen := map[uint64]bool{}
	for _, parts := range [][]uint64{nil, {0}, {0, 0}, {1, 2}, {2, 1}, {1, 2 | 1<<63}} {
		if seen[HashOf(parts)] {
			t.Errorf("%v has the hash of other parts", parts)
		}
		seen[HashOf(parts)] = true
	}
}

func TestPositionsAndAgreementsAreReadBack(t *testing.T) {
	parts := []uint64{1, 1 << 63}
	for _, ev := range []Event{
		Refetch{Position: 2.5},
		Refetch{Position: 2, Whole: true},
		Trained{Params: []float32{1}, Advance: 1.5, Saved: 7},
		Received{From: "a", Message: Estimate{Params: []float32{1}, Position: 0.1}},
		Received{From: "a", Message: Fragment{Kind: FragmentAsk, Position: 0.1}},
		Received{From: "a", Message: Agreement{}},
		Received{From: "a", Message: Agreement{
			Activity: 3, Peers: []PeerState{{"a,b", Confirmed}, {"c", Awaited}},
			Final: &Final{
				Total: 9, Shortfall: 1, StoppedAt: 4, Source: "c", Contributors: []Peer{"c"},
				Parts: parts, Hash: HashOf(parts),
			},
		}},
	} {
		got, err := ParseEvent(ev.String())
		if err != nil || !reflect.DeepEqual(got, ev) {
			t.Errorf("%q reads as %q, %v", ev, got, err)
		}
	}
}
