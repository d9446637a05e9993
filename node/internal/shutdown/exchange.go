package shutdown

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
)

const (
	// handoverTimeout bounds the delivery of the handover.
	handoverTimeout = 5 * time.Second
	// finalWait is how long a peer waits for neighbours to finish once they have its final estimate.
	finalWait = 2 * time.Second
	// finalTimeout bounds the whole exchange of final estimates.
	finalTimeout = 10 * time.Second
)

// ExpectDelivery records that the estimate seq, sent to a neighbour, is part of the handover.
func (c *Coordinator) ExpectDelivery(to consensus.Peer, seq uint64) { c.pending[to] = seq }

// AwaitHandover waits until every estimate of the handover was delivered or has failed. It returns the number that
// timed out. Most recipes hand nothing over, and then it returns at once.
func (c *Coordinator) AwaitHandover() int {
	ctx, cancel := context.WithTimeout(context.Background(), handoverTimeout)
	defer cancel()
	c.drain(ctx, func() bool { return len(c.pending) > 0 })
	return len(c.pending)
}

// HasPartners reports whether any neighbour can contribute to a final average.
func (c *Coordinator) HasPartners() bool {
	c.Expire()
	return c.config.Retention.Partners()+len(c.finals) > 0
}

// ExchangeFinals sends own to the neighbours and returns the final estimates of those that finish at about the same
// time. If the peer stopped at train.stop.steps, it does not wait for neighbours that are far from that limit.
func (c *Coordinator) ExchangeFinals(
	ctx context.Context, own consensus.Estimate, atStepLimit bool,
) map[consensus.Peer][]float32 {
	clear(c.pending)
	for _, peer := range slices.AppendSeq(slices.Collect(maps.Keys(c.training)), maps.Keys(c.finals)) {
		c.pending[peer] = own.Seq
		c.config.Mesh.Send(peer, own, false)
	}
	ctx, cancel := context.WithTimeout(ctx, finalTimeout)
	defer cancel()
	c.drain(ctx, func() bool { return len(c.pending) > 0 })
	ctx, cancel = context.WithTimeout(ctx, finalWait)
	defer cancel()
	c.drain(ctx, func() bool { return c.expectsFinal(atStepLimit) })

	finals := map[consensus.Peer][]float32{}
	for peer, f := range c.finals {
		finals[peer] = f.params
	}
	return finals
}

// expectsFinal reports whether a neighbour may finish within finalWait.
func (c *Coordinator) expectsFinal(atStepLimit bool) bool {
	for _, p := range c.training {
		left := float64(c.config.Stop.Steps) - float64(p.steps)
		if !atStepLimit || left*float64(p.stepTime) <= float64(finalWait) {
			return true
		}
	}
	return false
}

// drain handles the mesh's events while waiting returns true and ctx is not done.
func (c *Coordinator) drain(ctx context.Context, waiting func() bool) {
	for waiting() {
		select {
		case <-ctx.Done():
			return
		case ev := <-c.config.Mesh.Events():
			switch e := ev.(type) {
			case gossip.Delivered:
				c.settle(e.To, e.Seq)
			case gossip.Undelivered:
				c.settle(e.To, e.Seq)
			case gossip.Inbound:
				c.Receive(e)
			case gossip.Down:
				c.Remove(e.Peer, false)
			case gossip.Wanted:
				e.Answer(c.config.Snapshots())
			case nil: // the mesh is closed
				clear(c.pending)
				return
			}
		}
	}
}

func (c *Coordinator) settle(to consensus.Peer, seq uint64) {
	if c.pending[to] == seq {
		delete(c.pending, to)
	}
}
