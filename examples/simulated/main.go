// Command simulated trains a custom model on four peers in virtual time. One peer is ten times slower.
package main

import (
	"fmt"
	"log"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/examples/regression"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

const ms = consensus.Duration(time.Millisecond)

func main() {
	graph, err := topology.Generate(topology.Spec{Graph: "ring", N: 4})
	if err != nil {
		log.Fatal(err)
	}
	var peers []sim.Peer
	for i, millis := range []int{10, 10, 10, 100} {
		peers = append(peers, sim.Peer{
			Name:    consensus.Peer(fmt.Sprint("peer-", i)),
			Trainer: regression.NewTrainer(i),
			Pace:    func() consensus.Duration { return consensus.Duration(millis) * ms },
			Link:    sim.Link{Latency: 2 * ms},
		})
	}
	network, err := sim.New(sim.Config{
		Peers: peers, Graph: graph, Params: make([]float32, regression.Features),
		Options: consensus.Options{Recipe: "quorum"}, Seed: 1,
	})
	if err != nil {
		log.Fatal(err)
	}
	network.Run(consensus.Time(60 * consensus.Second))
	if err := network.Err(); err != nil {
		log.Fatal(err)
	}
	for i, machine := range network.Live() {
		fmt.Printf("%s: weights %.1f after %d steps\n", peers[i].Name, machine.Params(), machine.Steps())
	}
}
