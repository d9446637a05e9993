package gossip

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip/internal/transport"
	"github.com/starling-ml/starling/wire"
)

// The donor of the latest state fails in every attempt. The joining peer takes the older state of another donor.
func TestFetchAbandonsFailingDonor(t *testing.T) {
	const params = wire.RangeSize + 1
	for name, send := range map[string]func(*transport.Stream, wire.Range) error{
		"closes": func(*transport.Stream, wire.Range) error { return errGone },
		"closes after the first range": func(p *transport.Stream, r wire.Range) error {
			if r.Number > 0 {
				return errGone
			}
			return p.Send(r)
		},
		"sends other values": func(p *transport.Stream, r wire.Range) error {
			r.Values = make([]float32, len(r.Values))
			return p.Send(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, sim simNetwork) {
				good, bad := sim.modelPeer(t, 0, params), sim.modelPeer(t, 1, params)
				scriptDonor(bad, snapshotOf(bad, 100, params), send)
				older := snapshotOf(good, 5, params)
				good.setSnapshots(always(older))
				expectFetch(t, sim.modelPeer(t, 2, params, good, bad), older)
			})
		})
	}
}

// A donor whose stream ends after each range makes progress, so the joining peer stays with its later state.
func TestFetchKeepsDonorThatMakesProgress(t *testing.T) {
	const params = 2*wire.RangeSize + 1
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		steady, unsteady := sim.modelPeer(t, 0, params), sim.modelPeer(t, 1, params)
		steady.setSnapshots(always(snapshotOf(steady, 5, params)))
		latest := snapshotOf(unsteady, 100, params)
		scriptDonor(unsteady, latest, func(p *transport.Stream, r wire.Range) error {
			return errors.Join(p.Send(r), errGone)
		})
		expectFetch(t, sim.modelPeer(t, 2, params, steady, unsteady), latest)
	})
}

// The only donor of the best lineage needs longer for a range than a joining peer allows if it has an alternative.
func TestAnotherLineageIsNoAlternativeToASlowDonor(t *testing.T) {
	const params = wire.RangeSize
	inVirtualTime(t, func(t *testing.T, sim simNetwork) {
		slowLink := func(c *Config) {
			withModel(params, false)(c)
			c.Hello.Habits = wire.KeepsLineage
			c.Upload = LeastBandwidth
			c.Timing.Handshake = 5 * time.Second
		}
		slow, other := sim.joiner(t, 0, slowLink), sim.joiner(t, 1, slowLink)
		trained := offerLineage(slow, 5, params, consensus.Lineage{ID: 1, Length: 50, Established: true})
		offerLineage(other, 1, params, consensus.Lineage{ID: 2, Length: 10})
		joiner := sim.joiner(t, 2, slowLink, slow, other)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		state, err := joiner.mesh.FetchState(ctx, 0)
		if err != nil || state.Lineage != trained.Lineage {
			t.Errorf("the state has %v, error %v", state.Lineage, err)
		}
	})
}
