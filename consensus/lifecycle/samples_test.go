package lifecycle_test

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/topology"
)

// An agent learns the samples of a neighbour from its handshake, and both ends must then compute matching weights.
func TestJoinedBringsTheSamplesOfANeighbour(t *testing.T) {
	t.Parallel()
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 2})
	if err != nil {
		t.Fatal(err)
	}
	given := consensus.Samples{"a": 30}
	m, err := lifecycle.New(lifecycle.Config{Config: consensus.Config{
		Self: "a", Members: []consensus.Peer{"a", "b"}, Graph: graph, Params: []float32{0},
		Options: consensus.Options{Recipe: "weighted"}, Samples: given,
	}})
	if err != nil {
		t.Fatal(err)
	}
	m.Step(0, consensus.Joined{Peer: "b", Samples: 10})
	var published []float64
	for _, ev := range []consensus.Event{
		consensus.Wake{},
		consensus.Received{From: "b", Message: consensus.Estimate{Seq: 1, Degree: 1, Weight: 40, Params: []float32{8}}},
		consensus.Trained{Block: 1, Steps: 8, Params: []float32{4}},
	} {
		for _, effect := range m.Step(1, ev) {
			if send, ok := effect.(consensus.Send); ok {
				published = append(published, send.Message.(consensus.Estimate).Weight)
			}
		}
	}
	if got := m.Params()[0]; got != 5 || len(published) != 1 || published[0] != 40 {
		t.Errorf("the mix of 4 with 30 samples and 8 with 10 is %v, and the peer has published the sums %v", got, published)
	}
	if len(given) != 1 {
		t.Errorf("the machine has changed its caller's map to %v", given)
	}
}

func TestTheFinalAverageIsWeighted(t *testing.T) {
	t.Parallel()
	m, err := consensus.New(consensus.Config{
		Self: "a", Members: []consensus.Peer{"a"}, Graph: topology.New(1), Params: []float32{4},
		Options: consensus.Options{Recipe: "weighted"}, Samples: consensus.Samples{"a": 30, "b": 10},
	})
	if err != nil {
		t.Fatal(err)
	}
	if x, _ := m.FinalAverage([]float32{4}, map[consensus.Peer][]float32{"b": {8}}); x[0] != 5 {
		t.Errorf("the average of 4 with 30 samples and 8 with 10 is %v", x)
	}
}
