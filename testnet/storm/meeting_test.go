package storm

import (
	"flag"
	"testing"

	"github.com/starling-ml/starling/consensus"
)

var traced = flag.Uint64("meeting", 0, "print the events of the meeting with this seed")

func TestMeetingsLoseNoModel(t *testing.T) {
	if *traced > 0 {
		o, _ := tryMeeting(*traced, func(at consensus.Time, self consensus.Peer, ev consensus.Event, e []consensus.Effect) {
			t.Log(formatTime(at), self, ev, e)
		})
		t.Fatal(o.Findings)
	}
	err := Meetings(t.Context(), 1, 60, func(o Outcome) {
		for _, f := range o.Findings {
			t.Errorf("seed %d, %s with %d peers: %s", o.Seed, o.Recipe, o.Peers, f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
