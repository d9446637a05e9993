package gossip

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestIntakeDelays(t *testing.T) {
	const (
		bytes = 25e6 // a lease of one second
		fast  = 100 * time.Millisecond
		slow  = time.Minute
		s     = time.Second
	)
	type times = []time.Duration
	for name, c := range map[string]struct {
		bytes               int
		took, first, second times // of each link: its transfers, and the waits before two of them
	}{
		"small": {1e6, times{fast, fast, fast}, times{0, 0, 0}, times{0, 0, 0}},
		"fast":  {bytes, times{fast, fast, fast}, times{0, 0, fast}, times{0, 0, fast}},
		"slow":  {bytes, times{slow, slow, fast}, times{0, 0, s}, times{0, 0, 0}},
		"many slow": {
			bytes, times{slow, slow, slow, slow, slow, slow, fast}, times{0, 0, s, s, 2 * s, 2 * s, 2 * s}, make(times, 7),
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			slots := make(chan struct{}, maxIntake)
			links := slices.Repeat([]intake{{slots: slots, stall: time.Minute}}, len(c.took))
			for _, want := range []times{c.first, c.second} {
				var all sync.WaitGroup
				began, waited := time.Now(), make(times, len(links))
				for i := range links {
					all.Go(func() {
						links[i].acquire(c.bytes)
						waited[i] = time.Since(began)
						time.Sleep(c.took[i])
						links[i].received()
						links[i].release()
					})
					synctest.Wait()
				}
				if all.Wait(); !slices.Equal(waited, want) || len(slots) > 0 {
					t.Errorf("%s: waited %v, want %v; %d slots were not returned", name, waited, want, len(slots))
				}
			}
		})
	}
}
