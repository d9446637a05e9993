package exchange

import (
	"slices"
	"testing"

	"github.com/starling-ml/starling/consensus/protocol"
)

func TestATurnReportsItsExchanges(t *testing.T) {
	s := newScript(t, 0.25)
	s.outcome.Distance = 3
	s.answer(protocol.Fragment{Share: 0.25})
	mixed, published := only[protocol.Mixed](s.log), only[protocol.Published](s.log)
	if len(mixed) != 1 || len(mixed[0].Used) != 1 || len(published) != 1 || published[0].Bytes != 1 {
		t.Fatalf("effects %v", s.log)
	}
	near(t, "weight", float64(mixed[0].Used[0].Weight), 0.75)
	near(t, "distance", mixed[0].Distance, 3)
	near(t, "passes", mixed[0].Passes, 1)
	near(t, "own influence", mixed[0].Influence[0].Value, 0.25)
	near(t, "neighbour's influence", mixed[0].Influence[1].Value, 0.75)

	s.train(1)
	if len(only[protocol.Mixed](s.log)[0].Used) > 0 || len(only[protocol.Published](s.log)) > 0 {
		t.Errorf("a turn without exchanges reports %v", s.log)
	}
}

func TestBlocksThatDidNotDecodeHaveNoInfluence(t *testing.T) {
	s := newScript(t, 0.25)
	s.outcome.Decoded = 0
	s.answer(protocol.Fragment{Share: 0.5})
	near(t, "own influence", only[protocol.Mixed](s.log)[0].Influence[0].Value, 1)
}

func TestAStragglerIsReportedOnceAndRecovers(t *testing.T) {
	s := newScript(t, 1, 1)
	var changes []bool
	for _, slowness := range []float64{1.8, 3, 3, 1.8, 1.2, 1} {
		s.speeds[s.names[0]] = slowness
		s.tell(s.names[0], protocol.Fragment{Kind: protocol.FragmentStatus})
		s.train(1)
		for _, e := range only[protocol.Straggling](s.log) {
			changes = append(changes, e.On)
		}
	}
	if !slices.Equal(changes, []bool{true, false}) {
		t.Errorf("changes %v", changes)
	}
}
