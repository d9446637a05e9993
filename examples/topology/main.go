// Command topology builds a custom graph, two fully connected sites joined by bridges, and simulates how the number
// of bridges affects the time to consensus.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/examples/regression"
	"github.com/starling-ml/starling/testnet/sim"
	"github.com/starling-ml/starling/topology"
)

const perSite = 4

func main() {
	for _, bridges := range []int{1, perSite} {
		graph, err := twoSites(bridges)
		if err != nil {
			log.Fatal(err)
		}
		steps, err := stepsToConverge(graph)
		if err != nil {
			log.Fatal(err)
		}
		gap := topology.Inspect(graph).SpectralGap
		fmt.Printf("bridges %d: spectral gap %.2f, converged after %d steps\n", bridges, gap, steps)
	}
}

func twoSites(bridges int) (*topology.Graph, error) {
	graph := topology.New(2 * perSite)
	for v := range graph.N() {
		for u := range v {
			sameSite, bridge := u/perSite == v/perSite, u < bridges && v == u+perSite
			if !sameSite && !bridge {
				continue
			}
			if err := graph.Add(u, v, 1); err != nil {
				return nil, err
			}
		}
	}
	return graph, nil
}

// stepsToConverge trains until the first peer has learned all weights. Each site observes half of the features.
func stepsToConverge(graph *topology.Graph) (uint64, error) {
	const step = consensus.Duration(10 * time.Millisecond)
	var peers []sim.Peer
	for v := range graph.N() {
		peers = append(peers, sim.Peer{
			Name:    consensus.Peer(fmt.Sprint("peer-", v)),
			Trainer: regression.NewTrainer(v / perSite * 2),
			Pace:    func() consensus.Duration { return step },
		})
	}
	network, err := sim.New(sim.Config{
		Peers: peers, Graph: graph, Params: make([]float32, regression.Features),
		Options: consensus.Options{Recipe: "dpsgd"}, Seed: 1,
	})
	if err != nil {
		return 0, err
	}
	for network.Now() < consensus.Time(60*consensus.Second) {
		network.Run(network.Now() + consensus.Time(step))
		if err := network.Err(); err != nil {
			return 0, err
		}
		if first := network.Live()[0]; regression.Converged(first.Params()) {
			return first.Steps(), nil
		}
	}
	return 0, errors.New("no convergence within a minute of virtual time")
}
