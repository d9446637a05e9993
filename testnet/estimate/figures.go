// Package estimate predicts round times and throughput by running the simulator without training. Peers exchange
// short vectors, and links charge for the messages of the real model. It works for any recipe.
//
// [Of] estimates one plan, [Grow] a manifest at several sizes, and [Suggest] ranks graphs. Start reading at Of, then
// dryrun.go.
package estimate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet"
	"github.com/starling-ml/starling/train/task"
)

// MaxPeers is the largest size to which Grow scales a manifest. The manifest's own size may be larger.
const MaxPeers = 512

// Limits on a plan, which bound the memory of a dry run.
const (
	maxMembers    = 10_000
	maxEdges      = MaxPeers * MaxPeers / 2
	maxLocalSteps = 4096
)

// Figures is the estimate for a network of one size. Its JSON names are stable within version 1.
type Figures struct {
	Peers  int     `json:"peers"`
	Degree float64 `json:"degree"` // mean number of neighbours
	// Round is the mean time between a peer's end-of-block mixes, in seconds. It is the sum of Compute (training and
	// mixing), Waiting (which would remain with ideal links) and Communication (waiting caused by links).
	Round         float64 `json:"round_s"`
	Compute       float64 `json:"compute_s"`
	Waiting       float64 `json:"waiting_s"`
	Communication float64 `json:"communication_s"`
	// Sending is the time in seconds for the messages of one block to pass the link and arrive, whether or not a
	// peer waits for them.
	Sending float64 `json:"sending_s"`
	// Training is the time of a block with ideal links, in seconds. It is less than Compute if the recipe lengthens
	// its blocks on a slow uplink.
	Training    float64 `json:"training_s"`
	PeerBlocks  float64 `json:"blocks_per_s_per_peer"`
	Blocks      float64 `json:"blocks_per_s"`
	Gradients   float64 `json:"gradients_per_s"` // local steps of all peers
	MessageSize float64 `json:"message_bytes"`
	Rate        float64 `json:"uplink_bits_per_s"`   // of the slowest uplink; 0: no limit
	DownRate    float64 `json:"downlink_bits_per_s"` // of the slowest downlink; 0: no limit
	Copies      float64 `json:"messages_per_block"`
	Latency     float64 `json:"latency_s"`
	Steps       float64 `json:"local_steps"` // mean per block
}

// Of estimates a run. It ignores the plan's schedule. The same plan always gives the same figures.
func Of(plan *testnet.Plan) (Figures, error) {
	if err := Coverable(plan); err != nil {
		return Figures{}, err
	}
	t, err := task.Load(context.Background(), plan.Task)
	if err != nil {
		return Figures{}, err
	}
	w := workload{params: t.Size(), pool: consensus.Pool{Samples: t.Train().Len(), Batch: t.Spec.Batch}}
	var ideal counters
	var idealErr error
	var background sync.WaitGroup
	delayed := slices.ContainsFunc(plan.Members, func(m testnet.Member) bool { return !m.Link.IsZero() })
	if delayed {
		background.Go(func() { ideal, idealErr = w.simulate(withIdealLinks(*plan)) })
	}
	actual, err := w.simulate(*plan)
	background.Wait()
	// Peers that publish as fast as their uplink allows can exceed the budget on ideal links. All waiting then counts
	// as Waiting; the round time and the throughput do not depend on the ideal run.
	if !delayed || errors.Is(idealErr, errTooLarge) {
		ideal, idealErr = actual, nil
	}
	if err = cmp.Or(err, idealErr); err != nil {
		return Figures{}, fmt.Errorf("%s with %d peers: %w", plan.Recipe, len(plan.Members), err)
	}
	return newFigures(plan, actual, ideal), nil
}

// Coverable returns an error if the plan is outside the size limits of Of.
func Coverable(plan *testnet.Plan) error {
	if plan.Script != nil {
		return errors.New("an estimate does not run the manifest's script, so it does not know the model: " +
			"give --parameters, --steps and --step-time in place of the manifest")
	}
	if n := len(plan.Members); n < 2 || n > maxMembers {
		return fmt.Errorf("peers.count %d: estimates are of 2 to %d peers; give another number", n, maxMembers)
	}
	if plan.Options.Batches.MayShare() && plan.Members[0].Data.Kind == "all" {
		return errors.New("an estimate of a manifest does not cover shared batches: " +
			"use testnet run, or give --parameters, --steps and --step-time in place of the manifest")
	}
	if n := len(plan.Graph.Edges()); n > maxEdges {
		return fmt.Errorf("a graph of %d edges: estimates go up to %d; use a sparser topology.graph", n, maxEdges)
	}
	if n := plan.Options.LocalSteps; n > maxLocalSteps {
		return fmt.Errorf("a block of %d local steps: estimates go up to %d; set train.local_steps", n, maxLocalSteps)
	}
	return nil
}

// withIdealLinks returns plan with links that take no time and lose nothing.
func withIdealLinks(plan testnet.Plan) testnet.Plan {
	plan.Members = slices.Clone(plan.Members)
	for i := range plan.Members {
		plan.Members[i].Link = settings.Link{}
	}
	return plan
}

// newFigures derives the figures from a run with the plan's links and one with ideal links.
func newFigures(plan *testnet.Plan, actual, ideal counters) Figures {
	n := float64(len(plan.Members))
	f := Figures{
		Peers: len(plan.Members), Degree: 2 * float64(len(plan.Graph.Edges())) / n,
		Round:       actual.elapsed / actual.rounds,
		Compute:     min(actual.compute, actual.elapsed) / actual.rounds,
		Training:    ideal.compute / ideal.rounds,
		PeerBlocks:  actual.rounds / actual.elapsed,
		Blocks:      n * actual.rounds / actual.elapsed,
		Gradients:   n * actual.steps / actual.elapsed,
		Steps:       actual.steps / actual.rounds,
		MessageSize: actual.bytes / max(1, actual.messages),
	}
	// Peers skip messages on a busy uplink, and may publish several times per block on an idle one.
	f.Copies = min(ideal.messages/ideal.rounds, f.Degree)
	f.Waiting = max(0, min((ideal.elapsed-ideal.compute)/ideal.rounds, f.Round-f.Compute))
	f.Communication = f.Round - f.Compute - f.Waiting
	var latency time.Duration
	for i := range plan.Members {
		link := plan.Members[i].Link
		latency += link.Latency.Std()
		up, down := 8*float64(link.Up), 8*float64(link.Down)
		f.Rate, f.DownRate = lowerLimit(f.Rate, up), lowerLimit(f.DownRate, down)
		// A peer receives about as many estimates as it sends, so the slower direction counts.
		if rate := lowerLimit(up, down); rate > 0 {
			f.Sending += f.Copies * 8 * f.MessageSize / rate / n
		}
	}
	f.Latency = latency.Seconds() / n
	f.Sending += f.Latency
	return f
}

// lowerLimit returns the lower of two rates, of which 0 means no limit.
func lowerLimit(a, b float64) float64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
