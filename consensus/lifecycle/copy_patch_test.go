package lifecycle_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/vec"
)

func TestPeersOnSlowLinksTakeTheFinalModelAsPatches(t *testing.T) {
	const params, total = 1 << 14, 150
	for rate, want := range map[float64][2]float64{0: {32, 32}, 2e5: {4, 9}} {
		bits, patches := map[consensus.Peer]float64{}, 0
		r := newRun(t, "trickle", total, equal(5), onGraph("ring"), func(r *run) {
			r.config.Params, r.config.Tensors = slices.Repeat([]float32{1}, params), []vec.Range{{Hi: params}}
			for i := range r.config.Peers {
				r.config.Peers[i].Link.Rate, r.bowls[i].centre, r.bowls[i].noise = rate, 1, 0.01
			}
			r.config.Observe = func(at consensus.Time, self consensus.Peer, ev consensus.Event, effects []consensus.Effect) {
				received, _ := ev.(consensus.Received)
				if f, _ := received.Message.(consensus.Fragment); f.Kind == protocol.FragmentPart {
					if bits[self] += 8 * float64(len(f.Data)) / params; f.Compact {
						patches++
					}
				}
				r.observe(at, self, ev, effects)
			}
		})
		r.finish()
		r.requireOneModel()
		got := slices.Min(slices.Collect(maps.Values(bits))) // at a neighbour of the source
		if got < want[0] || got > want[1] || (patches > 0) != (rate > 0) {
			t.Errorf("rate %v: the copies take %v bits a value in %d patches, want %v", rate, bits, patches, want)
		}
	}
}
