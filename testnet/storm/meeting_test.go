package storm

import (
	"flag"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/sim"
)

var traced = flag.Uint64("meeting", 0, "print the events of the meeting with this seed")

func logEvents(t *testing.T) sim.Observer {
	t.Helper()
	return func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
		t.Log(formatTime(at), self, ev, effects)
	}
}

func TestMeetingsLoseNoModel(t *testing.T) {
	if *traced > 0 {
		o, _ := tryMeeting(t.Context(), *traced, logEvents(t))
		t.Fatal(o.Findings)
	}
	err := Meetings(t.Context(), 1, testkit.Scale[uint64](8, 60), func(o Outcome) {
		for _, f := range o.Findings {
			t.Errorf("seed %d, %s with %d peers: %s", o.Seed, o.Recipe, o.Peers, f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRareMeetings(t *testing.T) {
	for name, root := range map[string]uint64{
		"pulse, one side of a partition has a slow peer": 2962,
		"pulse with a clock":                             1874,
		"cutoff on slow links":                           2754,
		"backup, a peer has gone far ahead alone":        5288,
		"trickle, the donor stops before the first part": 7174,
		"auto, the established lineage is the shorter":   8407,
		"cutoff, a lone peer outruns slow links":         8210,
		"pulse, a lone peer outruns slow links":          9296,
	} {
		if o, err := TryMeeting(root); err != nil || len(o.Findings) > 0 {
			t.Errorf("%s (seed %d): %v, error %v", name, root, o.Findings, err)
		}
	}
}
