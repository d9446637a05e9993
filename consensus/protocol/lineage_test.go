package protocol

import (
	"reflect"
	"testing"
)

func TestEventsWithALineageReadBack(t *testing.T) {
	full := Lineage{
		ID: 1<<64 - 1, Opening: true, Length: 2, Steps: 3, Tolerance: 4, Rate: 5.5, Position: 6.25, Established: true,
		Solitary: true, Untracked: true, Signs: 7, Final: true,
	}
	for _, ev := range []Event{
		Joined{Peer: "a", Compares: true},
		Received{From: "a", Message: full},
		Received{From: "a", Message: Lineage{}},
		StateFetched{Snapshot: Snapshot{Origin: "a", Seq: 8, Round: 9, Steps: 10, Params: []float32{1}, Lineage: full}},
	} {
		if got, err := ParseEvent(ev.String()); err != nil || !reflect.DeepEqual(got, ev) {
			t.Errorf("%v reads as %v: %v", ev, got, err)
		}
	}
}

func TestLinesOfAMeeting(t *testing.T) {
	met := Met{Peer: "a", Verdict: Take, Own: Lineage{Length: 100}, Theirs: Lineage{Length: 3000}}
	for effect, want := range map[Effect]string{
		met:                                    "met peer=a verdict=take own=100 theirs=3000",
		FetchState{}:                           "fetch-state",
		FetchState{Lineage: 5, Majority: true}: "fetch-state lineage=5 majority=true",
	} {
		if got := effect.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
