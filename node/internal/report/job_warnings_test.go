package report

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/settings"
)

func TestASiteThatWasCutOffAndMissesTheFinalAverageIsNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		dataset      settings.Dataset
		departed     []consensus.Peer
		contributors []consensus.Peer
		want         string
	}{
		{"csv", []consensus.Peer{"b"}, []consensus.Peer{"a", "c"}, "b"},
		{"csv", []consensus.Peer{"b", "c"}, []consensus.Peer{"b", "c"}, "a"},
		{"csv", []consensus.Peer{"b"}, []consensus.Peer{"a", "b", "c"}, ""},
		{"csv", nil, []consensus.Peer{"b", "c"}, ""}, // a straggler's data has counted throughout
		{"digits", []consensus.Peer{"b"}, []consensus.Peer{"a", "c"}, ""},
	} {
		r, out := newReporter(0)
		r.Agent.Train.Task.Dataset = c.dataset
		for _, site := range c.departed {
			r.Left(gossip.Down{Peer: site, Reason: gossip.DownSilent})
		}
		r.Agreed("a", &protocol.Final{Source: "c", Contributors: c.contributors}, nil)
		_, rest, _ := strings.Cut(out.String(), "lacks the last training of ")
		if got, _, _ := strings.Cut(rest, ","); got != c.want {
			t.Errorf("%+v: printed\n%s", c, out)
		}
	}
}
