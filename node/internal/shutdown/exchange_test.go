package shutdown

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/retention"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/settings"
	"github.com/starling-ml/starling/topology"
)

// ackingMesh confirms the delivery of every estimate.
type ackingMesh chan gossip.Event

func (m ackingMesh) Events() <-chan gossip.Event { return m }

func (m ackingMesh) Send(to consensus.Peer, message consensus.Message, _ bool) {
	m <- gossip.Delivered{To: to, Seq: message.(consensus.Estimate).Seq}
}

func newCoordinator() (*Coordinator, ackingMesh) {
	mesh := make(ackingMesh, 8)
	return New(Config{
		Stop: settings.Stop{Steps: 100}, Mesh: mesh, Retention: retention.New(retention.Config{}),
		Steps: func() uint64 { return 100 }, Degree: func() int { return 2 },
	}), mesh
}

func TestHandoverWaitsForMatchingDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, mesh := newCoordinator()
		for _, peer := range []consensus.Peer{"a", "b", "c"} {
			c.ExpectDelivery(peer, 7)
		}
		mesh <- gossip.Delivered{To: "a", Seq: 7}
		mesh <- gossip.Undelivered{To: "b", Seq: 7}
		mesh <- gossip.Delivered{To: "c", Seq: 6}
		began := time.Now()
		if got := c.AwaitHandover(); got != 1 || time.Since(began) != handoverTimeout {
			t.Errorf("%d timed out after %s, want 1 after %s", got, time.Since(began), handoverTimeout)
		}
	})
}

func TestExchangeWaitsOnlyForNeighboursNearTheLimit(t *testing.T) {
	machine, err := consensus.New(consensus.Config{
		Self: "a", Members: []consensus.Peer{"a"}, Graph: topology.New(1), Params: []float32{0},
		Options: consensus.Options{Recipe: "dpsgd"},
	})
	if err != nil {
		t.Fatal(err)
	}
	final := machine.FinalEstimate([]float32{3})
	for steps, want := range map[uint64]time.Duration{10: 0, 99: finalWait} {
		synctest.Test(t, func(t *testing.T) {
			c, mesh := newCoordinator()
			c.Add("finished")
			c.Add("slow")
			mesh <- gossip.Inbound{From: "finished", Message: final}
			mesh <- gossip.Inbound{From: "unlinked", Message: final}
			mesh <- gossip.Inbound{From: "slow", Message: consensus.Estimate{Steps: steps, StepTime: consensus.Second}}
			began := time.Now()
			got := c.ExchangeFinals(t.Context(), final, true)
			if len(got) != 1 || !slices.Equal(got["finished"], final.Params) || time.Since(began) != want {
				t.Errorf("neighbour at step %d: got %v after %s, want one after %s", steps, got, time.Since(began), want)
			}
			if time.Sleep(finalTimeout + 1); c.HasPartners() {
				t.Error("the final estimate did not expire")
			}
		})
	}
}
