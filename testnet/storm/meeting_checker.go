package storm

import (
	"context"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/testnet/sim"
)

// meetingChecker checks the invariants of a meeting:
//
//	jump     the loss of the best model does not rise by more than a small part of its training
//	mixed    all estimates of a lineage descend from the same first weights
//	stalled  every peer trains once the faults have ended
//	apart    two neighbours then have one lineage, or both have said that they do not
//	endless  every peer ends when it is told to
type meetingChecker struct {
	*runner
	delay float64 // the steps that a peer takes while it sends its model to all others

	worth     map[consensus.Peer]float64 // of the model from which a running peer last trained, in steps
	peak      map[consensus.Peer]float64 // the highest worth since it started
	basins    map[uint64]uint64          // by lineage
	trained   map[consensus.Peer]consensus.Time
	unrelated map[[2]consensus.Peer]bool // the first peer has said so on its current link to the second
	linked    map[[2]consensus.Peer]bool
}

// A meeting may cost the best model minLoss steps of its training, or one part in lossShare. Averaging two models that
// have trained apart for about as long costs a part of the difference. On slow links every mix also costs up to
// the steps that a transfer takes, whether or not peers meet.
const minLoss, lossShare = 64, 6

func newMeetingChecker(ctx context.Context, config sim.Config, observer sim.Observer) *meetingChecker {
	delay := 0.0
	if rate := config.Peers[0].Link.Rate; rate > 0 {
		copies := float64(len(config.Peers) - 1)
		delay = copies * 32 * float64(len(config.Params)) / rate * float64(consensus.Second/meetingStep)
	}
	return &meetingChecker{
		delay: delay, worth: map[consensus.Peer]float64{}, peak: map[consensus.Peer]float64{},
		basins: map[uint64]uint64{}, trained: map[consensus.Peer]consensus.Time{},
		unrelated: map[[2]consensus.Peer]bool{}, linked: map[[2]consensus.Peer]bool{},
		runner: newRunner(ctx, honestBudget, observer),
	}
}

// at schedules an action.
func (c *meetingChecker) at(after consensus.Duration, action func() error) {
	c.network.At(consensus.Time(after), func() {
		c.forgetStopped()
		if err := action(); err != nil {
			c.failf("panic", "%v", err)
		}
	})
}

// forgetStopped drops the models of peers that have stopped. The best of the others is the new reference.
func (c *meetingChecker) forgetStopped() {
	for name := range c.worth {
		if c.network.Machine(name) == nil {
			delete(c.worth, name)
			clear(c.peak)
		}
	}
}

func (c *meetingChecker) observe(at consensus.Time, self consensus.Peer, ev consensus.Event, all []consensus.Effect) {
	switch e := ev.(type) {
	case consensus.Trained:
		c.trained[self] = at
	case consensus.Joined:
		c.linked[[2]consensus.Peer{self, e.Peer}] = true
	case consensus.Left:
		delete(c.linked, [2]consensus.Peer{self, e.Peer})
		delete(c.unrelated, [2]consensus.Peer{self, e.Peer})
	}
	for _, effect := range all {
		switch e := effect.(type) {
		case consensus.Met:
			c.unrelated[[2]consensus.Peer{self, e.Peer}] = e.Verdict == protocol.Unrelated
		case consensus.Train:
			c.checkModel(self, e.Params)
		}
	}
}

// checkModel checks the model from which a peer begins a block.
func (c *meetingChecker) checkModel(name consensus.Peer, x []float32) {
	id, found := c.network.Machine(name).Lineage().ID, basin(x)
	if first, known := c.basins[id]; known && first != found && id != 0 { // 0: the block is cancelled
		c.failf("mixed", "the estimate of peer %s does not descend from the first weights of its lineage", name)
	}
	c.basins[id] = found
	c.forgetStopped()
	c.worth[name] = stepsWorth(x)
	c.peak[name] = max(c.peak[name], c.worth[name])
	best, peak := 0.0, 0.0
	for peer, worth := range c.worth {
		best, peak = max(best, worth), max(peak, c.peak[peer])
	}
	if peak-best > c.delay+max(minLoss, peak/lossShare) {
		c.failf("jump", "the best model fell from the loss of %.0f steps to that of %.0f, with peer %s", peak, best, name)
	}
}

// run runs the faults and the period after them, and then lets all peers finish.
func (c *meetingChecker) run(peers []sim.Peer) {
	const patience = 30 * consensus.Second
	n := c.network
	c.runUntil(consensus.Time(meetingFaults))
	for _, p := range peers { // it was still finishing when it was due to start again
		c.at(meetingFaults, func() error { return n.Restart(p.Name, false) })
	}
	c.runUntil(consensus.Time(meetingFaults + meetingRest))
	if !c.ok() {
		return
	}
	for _, name := range n.Running() {
		if m := n.Machine(name); n.Now().Sub(c.trained[name]) > patience && m.Phase() < lifecycle.Finishing {
			c.failf("stalled", "peer %s is %s, and has taken no step since %s", name, m.Phase(), formatTime(c.trained[name]))
		}
		for _, other := range n.Running() {
			link, own, theirs := [2]consensus.Peer{name, other}, n.Machine(name).Lineage(), n.Machine(other).Lineage()
			if c.linked[link] && own.ID != theirs.ID && own.ID != 0 && theirs.ID != 0 && !c.unrelated[link] {
				c.failf("apart", "peer %s has another lineage than %s, and has not said so", name, other)
			}
		}
		n.Finish(name)
	}
	c.runUntil(n.Now().Add(maxEnding))
	if left := n.Running(); len(left) > 0 {
		c.failf("endless", "peer %s has not ended", slices.Min(left))
	}
}
