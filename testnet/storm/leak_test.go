package storm

import (
	"runtime"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/seed"
	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

// When no estimate arrives, queues and heap are no larger after ten thousand rounds than after one thousand.
func TestFailedRoundsDoNotLeak(t *testing.T) {
	graph, err := topology.Generate(topology.Spec{Graph: "full", N: 4})
	if err != nil {
		t.Fatal(err)
	}
	config := sim.Config{
		Graph: graph, Params: make([]float32, 1000),
		Options: consensus.Options{Recipe: "quorum", Quorum: 3, TimeoutFactor: 1},
	}
	for _, name := range []consensus.Peer{"a", "b", "c", "d"} {
		pace := seed.Stream(1, string(name))
		config.Peers = append(config.Peers, sim.Peer{
			Name: name, Link: sim.Link{Loss: 1},
			Pace: func() consensus.Duration { return consensus.Second * consensus.Duration(9+pace.IntN(3)) / 10 },
		})
	}
	network, err := sim.New(config)
	if err != nil {
		t.Fatal(err)
	}
	rounds := uint64(10_000)
	if testkit.Race {
		rounds = 2000
	}
	early, earlyHeap := sizeAfter(network, 1000)
	late, lateHeap := sizeAfter(network, rounds)
	t.Logf("longest list %d and %d, heap %.2f and %.2f MB", early, late, earlyHeap, lateHeap)
	if late > early || lateHeap > earlyHeap+1 {
		t.Error("failed rounds leave something behind")
	}
}

// sizeAfter runs every peer to the given round and returns the longest container's length and the heap in MB.
func sizeAfter(n *sim.Network, rounds uint64) (longest int, heap float64) {
	for _, m := range n.Live() {
		for m.Round() < rounds {
			n.Run(n.Now() + consensus.Time(consensus.Second))
		}
		longest = max(longest, findLargest(m).len)
	}
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return longest, float64(memory.HeapAlloc) / 1e6
}
