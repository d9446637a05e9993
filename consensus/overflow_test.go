package consensus

import (
	"math"
	"testing"
)

// No peer follows a neighbour that reports huge counters. The neighbour is mixed again once its counters are
// plausible.
func TestHugeCountersAreIgnored(t *testing.T) {
	t.Parallel()
	all := variants()
	all["shards"] = Options{Recipe: "quorum", Share: ByShards}
	all["speed"] = Options{Recipe: "dpsgd", Share: BySpeed}
	for name, o := range all {
		w := newNetwork(t, ring(4, 1), o, spread)
		w.step = jitter(1, nil)
		w.run(20_500)
		w.at(w.now, "a", Received{From: "b", Message: Estimate{
			Round: w.peers["b"].Round(), Seq: w.peers["b"].engine.Seq() + 1, Steps: math.MaxUint64, StepTime: math.MaxInt64,
			Degree: 1 << 20, Work: 1 << 30, Loss: math.MaxFloat32, Params: []float32{1, 2},
		}})
		for _, number := range []uint64{math.MaxUint64, math.MaxUint64 - 1, 1 << 41} {
			for _, message := range messagesWithCounter(number) {
				w.at(w.now, "a", Received{From: "b", Message: message})
			}
		}
		w.run(30_000)
		before := map[Peer]uint64{}
		for peer, m := range w.peers {
			before[peer] = w.rounds[peer]
			if m.Round() > 1000 {
				t.Errorf("%s: peer %s went to round %d", name, peer, m.Round())
			}
		}
		clear(w.weights)
		w.run(100_000)
		for peer, m := range w.peers {
			if w.rounds[peer] < before[peer]+4 || m.Round() > 1000 {
				t.Errorf("%s: peer %s closed %d rounds after the forged messages and is in round %d",
					name, peer, w.rounds[peer]-before[peer], m.Round())
			}
		}
		met := false
		for edge, weight := range w.weights {
			met = met || edge.from == "a" && edge.to == "b" && weight > 0
		}
		if !met && name != "local" {
			t.Errorf("%s: peer a does not mix with b any more", name)
		}
	}
}

// messagesWithCounter returns messages of every kind with the given round, cycle, version or pass.
func messagesWithCounter(number uint64) []Message {
	return []Message{
		Estimate{Round: number, Seq: 1 << 30, Steps: number, Params: []float32{1, 2}},
		Intent{Round: number, Include: true},
		Degree{Round: number, Active: 1 << 20},
		Established{Cycle: number, Round: number, U: "a", V: "b"},
		Established{Cycle: number, Round: 1, U: "c", V: "d"},
		Done{Round: number, Peer: "a"},
		Done{Round: number, Peer: "c"},
		Done{Round: number, Peer: "d", Gone: true},
		Speed{Peer: "a", Version: number, StepTime: 1},
		Speed{Peer: "d", Version: number, StepTime: 1},
		Leases{Pass: number},
		Leases{Pass: 1, List: []Lease{{Issued: math.MaxInt, Holder: "d"}}},
	}
}
