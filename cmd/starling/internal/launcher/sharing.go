package launcher

// This file chooses the graph of a new run, and refuses a run whose peers must share their batches but cannot.

import (
	"cmp"
	"fmt"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/internal/batches/summing"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/settings"
)

// maxFull is the most peers with which any run begins on the full graph. More peers that average their models would
// send several times as many bytes on it, and finish no sooner.
const maxFull = 16

// needsFullGraph reports whether a new run begins on the full graph. Peers share batches only if all are neighbours.
func (r *Run) needsFullGraph() bool {
	if len(r.Peers) <= maxFull {
		return true
	}
	c, err := r.load(Peer{}) // checkSettings reports an error
	if err != nil || len(r.Peers) > summing.MaxPeers {
		return false
	}
	return r.mustShare(c) || c.Train.Options().Batches == consensus.SharedBatches
}

// mustShare reports whether the run's loop has a declared loss. Without shared batches, each of its peers would take
// all steps, and end with a model of its own.
func (r *Run) mustShare(c *config.Config) bool { return r.DeclaresLoss() || c.Worker.Python.Loss != "" }

// CheckNew returns the error with which Start would refuse the settings of a new run. It contacts no host.
func (l *Launcher) CheckNew(s Settings) error { return l.newRun(s).checkStart() }

// checkSharing returns an error if the peers must share their batches, and cannot.
func (r *Run) checkSharing() error {
	c, err := r.load(Peer{})
	if err != nil || !r.mustShare(c) {
		return err
	}
	if why := NoSharing(c, len(r.Peers)); why != "" {
		return fmt.Errorf("--loss needs peers that share their batches, but %s", why)
	}
	return nil
}

// NoSharing returns why some peers with a configuration cannot share their batches and what would help, or "".
func NoSharing(c *config.Config, peers int) string {
	peers = max(peers, len(c.Topology.Members))
	options := c.Train.Options()
	switch {
	case peers < 2:
		return ""
	case peers > summing.MaxPeers:
		return fmt.Sprintf("%d are too many for that: use at most %d peers", peers, summing.MaxPeers)
	case c.Train.Goal != settings.Sooner:
		return "the run has another goal than sooner: set train.goal to sooner"
	case !options.Batches.MayShare():
		return fmt.Sprintf("train.batches is %s: set it to shared", cmp.Or(options.Batches, "whole"))
	case c.Worker.Overlap:
		return "worker.overlap is set: leave it out"
	case c.Train.Stop.Time > 0:
		return "train.stop.time is set: leave it out"
	case consensus.NoSharing(options) != "":
		return consensus.NoSharing(options) + ": leave that setting out"
	}
	if g, err := c.Topology.Build(peers, c.Train.Schedule); err != nil || len(g.Edges()) < peers*(peers-1)/2 {
		return fmt.Sprintf("topology.graph %s does not link each of %d peers to every other: set it to full",
			c.Topology.Graph, peers)
	}
	return ""
}
