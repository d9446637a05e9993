package gossip

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-ml/starling/gossip/internal/admission"
	"github.com/starling-ml/starling/wire"
)

// TestBannedPeersComeBack: the banned neighbour is told why, and once it sends what is right and its time is over
// both find each other again by themselves.
func TestBannedPeersComeBack(t *testing.T) {
	t.Parallel()
	short := func(c *Config) { c.Timing.Ban = 300 * time.Millisecond }
	a, b := newPeer(t, "a", short), newPeer(t, "b", short)
	connect(t, a, b)
	for range int(admission.BanScore) + 1 { // a little is forgiven in between
		a.mesh.admission.Penalise(b.key.id, &wire.Error{Reason: wire.NaN, Detail: "the payload has values that are not finite"})
	}
	if down := next[Down](t, a); down.Reason != DownBanned {
		t.Errorf("%+v", down)
	}
	want := "peer a refused: banned for 300ms after too many bad packets, the last: nan: the payload"
	if told := next[Rejected](t, b); !strings.HasPrefix(told.Detail, want) {
		t.Errorf("%+v, want %q", told, want)
	}
	next[Up](t, a)
	next[Up](t, b)
}
