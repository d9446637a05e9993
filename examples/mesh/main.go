// Command mesh trains a custom model on three real peers that connect over loopback TCP.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-ml/starling/examples/regression"
	"github.com/starling-ml/starling/node"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/train"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	dir, err := os.MkdirTemp("", "starling-mesh")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)

	var nodes []*node.Node
	var bootstrap []string
	for i := range 3 {
		n, err := open(i, dir, bootstrap)
		if err != nil {
			return err
		}
		nodes, bootstrap = append(nodes, n), n.Addrs()
		running.Go(func() {
			_, err := n.Run(ctx)
			stop(err) // if one peer fails, stop all
		})
	}
	for i, n := range nodes {
		for !regression.Converged(n.Estimate().Params) {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(50 * time.Millisecond):
			}
		}
		fmt.Printf("peer-%d: weights %.1f\n", i, n.Estimate().Params)
	}
	return nil
}

// open starts peer i, which keeps its key and checkpoints in dir.
func open(i int, dir string, bootstrap []string) (*node.Node, error) {
	c := config.Default()
	c.Run, c.Name = "example", fmt.Sprint("peer-", i)
	c.Identity.KeyFile = settings.Path(filepath.Join(dir, c.Name+".key"))
	c.Checkpoint.Dir = settings.Path(filepath.Join(dir, c.Name))
	c.Network.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
	c.Network.Peers = bootstrap
	c.Network.Discovery.MDNS = false
	c.Observe.HTTP = ""
	c.Train.Recipe = "quorum"
	c.Worker.Compute.Step.Duration = settings.Duration(time.Millisecond) // stands in for a larger model
	if err := c.Validate(); err != nil {
		return nil, err
	}
	return node.Open(c, node.Options{Model: &node.Model{
		Tensors: []train.Tensor{{Name: "weights", Shape: []int{regression.Features}}},
		Initial: make([]float32, regression.Features),
		Trainer: regression.NewTrainer(i),
	}})
}
