//go:build unix

package sums

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-ml/starling/internal/batches/gradient"
)

// A batch has two micro-batches. Equal peers train one each, and a much slower peer gets none.
func TestPacedScriptsTakeTheTimeOfTheirPortions(t *testing.T) {
	t.Parallel()
	const step, settling, timed = 4 * time.Second, 4, 4 // the client itself reports a second for each task
	for _, c := range []struct{ other, want time.Duration }{{step, step / 2}, {3 * step, step}} {
		synctest.Test(t, func(t *testing.T) {
			hubs := linkedHubs(t, "a", "b")
			hubs[0].Pace = func() time.Duration { return step }
			hubs[1].Pace = func() time.Duration { return c.other }
			var scripts sync.WaitGroup
			ends := make([][]time.Time, len(hubs))
			for i, h := range hubs {
				script := attach(t, h, gradient.Shape{Size: 8}, nil)
				scripts.Go(func() {
					for k := range settling + timed {
						if !script.step(k) {
							t.Errorf("step %d of script %d has a wrong sum", k, i)
						}
						ends[i] = append(ends[i], time.Now())
					}
				})
			}
			scripts.Wait()
			if got := ends[0][settling+timed-1].Sub(ends[0][settling-1]) / timed; got != c.want {
				t.Errorf("beside a peer with steps of %v, a step takes %v, want %v", c.other, got, c.want)
			}
		})
	}
}
