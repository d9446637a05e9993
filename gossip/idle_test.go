package gossip

import (
	"testing"
	"time"

	"github.com/starling-ml/starling/wire"
)

// The two ends of an idle link take turns to ping. Neither is silent for much more than a heartbeat.
func TestIdleLinkHasHeartbeatsInBothDirections(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		a, b := sim.peer(t, 0), sim.peer(t, 1)
		connect(t, a, b)
		for _, p := range []*testPeer{a, b} {
			link := func() Neighbour { return p.mesh.Stats().Neighbours[0] }
			for range 20 {
				before := link().Received
				if time.Sleep(1200 * time.Millisecond); link().Received == before {
					t.Fatal("the neighbour was silent")
				}
			}
			if link().RTT == 0 {
				t.Error("the round trip was not measured")
			}
		}
	})
}

func TestUnchangedDetailsReachALateMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		author := sim.peer(t, 0)
		publishFor := func(seconds int) {
			for range seconds {
				author.mesh.PublishDetails(wire.Details{StepRate: 2})
				time.Sleep(time.Second)
			}
		}
		publishFor(15)
		late := sim.peer(t, 1, author.mesh.Addrs()...)
		publishFor(10)
		if got, _ := late.mesh.Details(author.id()); got.StepRate != 2 {
			t.Errorf("the late member has %+v", got)
		}
	})
}
