package report

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/gossip"
)

func TestOnlyNeighboursWithTheSameModelAreMissed(t *testing.T) {
	t.Parallel()
	for _, verdict := range []protocol.Verdict{protocol.Take, protocol.Give, protocol.Unrelated} {
		r, out := newReporter(0)
		r.LinkUp(gossip.Up{Peer: "b"})
		r.Met(consensus.Met{Peer: "b", Verdict: verdict})
		if r.checkRetention(Status{}); strings.Contains(out.String(), "W120") {
			t.Errorf("%v: printed\n%s", verdict, out)
		}
		r.Parted("b")
		r.LinkUp(gossip.Up{Peer: "b"})
		if r.checkRetention(Status{}); !strings.Contains(out.String(), "to include their data (W120)") {
			t.Errorf("%v: printed, after a second link\n%s", verdict, out)
		}
	}
}
