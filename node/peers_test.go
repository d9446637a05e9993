package node

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/wire"
)

// Other members learn a peer's figures and which warnings it has, but not their texts.
func TestWhatMembersLearn(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, sim *simNetwork) {
		a := start(t, open(t, sim.config(t, "a")))
		defer a.stop(t)
		private := sim.config(t, "b", a.Addrs()...)
		private.Observe.PrivateFigures = true
		b := start(t, open(t, private))
		defer b.stop(t)
		for _, n := range []*running{a, b} {
			n.scriptMetrics.Record(map[string]float64{"reward": 7})
			n.meter.Warn(n.now(), "W125", "row 3 of patients.csv")
		}
		for _, c := range []struct {
			viewer, author *running
			shared         bool
		}{{b, a, true}, {a, b, false}} {
			var row observe.PeerState
			testkit.Eventually(t, "the details", func() bool {
				s := c.viewer.State()
				row = *s.Row(string(c.author.ID()))
				return len(row.Links) == 1 && row.Links[0].Role() == "averaged" && row.Values["loss"] > 0 &&
					(row.Values["reward"] == 7 || !c.shared)
			})
			if _, ok := row.Values["reward"]; ok != c.shared || !slices.Contains(row.Warnings, observe.Warn{ID: "W125"}) {
				t.Errorf("%s: %+v", row.Name, row.Details)
			}
		}
	})
}

func TestDetailsFitTheWire(t *testing.T) {
	t.Parallel()
	d := observe.Details{
		Values: map[string]observe.Number{"eval/loss": 1, "a nan": observe.Number(math.NaN()), "a giant": 1e300},
		Links:  make([]observe.LinkState, 2*wire.MaxLinks), Warnings: slices.Repeat([]observe.Warn{{ID: "W103"}}, 50),
	}
	d.Links[0].Averaged = observe.Number(math.NaN())
	for i := range 64 {
		d.Values[fmt.Sprint("b", i)] = 1
	}
	w := wireDetails(d)
	_, err := wire.Format{}.Append(nil, w)
	if err != nil || w.Figures[0].Name != "eval/loss" || w.Figures[1].Name != "b0" {
		t.Errorf("%v: %v", err, w.Figures)
	}
}
