package recipe

import (
	"testing"

	"github.com/starling-ml/starling/consensus/internal/engine"
	"github.com/starling-ml/starling/consensus/internal/fixture"
	"github.com/starling-ml/starling/consensus/protocol"
)

// Partners are uniformly distributed and depend on the seed.
func TestPartnersAreUniform(t *testing.T) {
	seeded := func(seed uint64) *engine.Machine {
		c := engine.Config{Self: "a", Membership: fixture.Clique(5), Connected: fixture.Names(5), Seed: seed}
		return engine.New(c, engine.Policy{})
	}
	one, two := seeded(1), seeded(2)
	count, other := map[protocol.Peer]int{}, 0
	for i := range uint64(4000) {
		first := drawPartner(one, i).Name
		count[first]++
		if drawPartner(two, i).Name != first {
			other++
		}
	}
	for _, p := range fixture.Names(5)[1:] {
		if count[p] < 900 || count[p] > 1100 {
			t.Errorf("%s was drawn %d times of 4000, want about 1000", p, count[p])
		}
	}
	if other < 2700 || other > 3300 {
		t.Errorf("two seeds draw different partners %d times of 4000, want about 3000", other)
	}
}
