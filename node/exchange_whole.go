package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/wire"
)

// wholeModels is the exchange of the recipes that send whole models.
type wholeModels struct{ *loop }

// join fetches the state of the run in the background. Until then the peer neither trains nor opens links, because its
// neighbours would wait for it during the whole transfer.
func (l wholeModels) join(ctx context.Context) func() {
	state, err := l.mesh.FetchState(ctx, 0)
	for tries := 0; errors.Is(err, gossip.ErrNoState) && l.awaitsInitialModel() && tries < joinRetries; tries++ {
		select {
		case <-time.After(joinRetryInterval):
		case <-ctx.Done():
		}
		state, err = l.mesh.FetchState(ctx, 0)
	}
	return func() { l.onState(state, err) }
}

// Retry policy while another peer initialises the run.
const (
	joinRetries       = 40
	joinRetryInterval = 250 * time.Millisecond
)

// awaitsInitialModel reports whether another peer must supply the initial model. Training scripts initialise their
// models independently, and the average of such models is useless, so peers that start together all take the model of
// the lowest ID.
func (n *Node) awaitsInitialModel() bool {
	return n.model.InitialHash == wire.Hash{} &&
		slices.ContainsFunc(n.mesh.Members(), func(m gossip.Member) bool { return m.Peer < n.ID() })
}

// onState adopts the fetched state. Without one the initial parameters remain.
func (l wholeModels) onState(state gossip.State, err error) {
	switch {
	case err == nil:
		l.adopt(state.Snapshot)
		for _, m := range l.mesh.Members() { // the loop may not have seen all donors yet
			l.members.SetName(m.Peer, m.Name)
		}
		l.report.Fetched(state)
	case errors.Is(err, gossip.ErrNoState):
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "new"})
	default:
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "failed", Error: err.Error()})
		l.options.Say("state      %v; starting from the initial parameters", err)
	}
}

// adopt replaces the machine with one that starts from s.
func (l wholeModels) adopt(s consensus.Snapshot) {
	config, err := l.machineConfig()
	if err == nil {
		l.machine, err = consensus.Join(config, s)
	}
	if err != nil {
		panic("node: cannot start from a verified snapshot: " + err.Error())
	}
	l.retention.Joined(s.Steps)
	l.storeEstimate()
}

func (l wholeModels) finish(ctx context.Context, completed bool) []float32 {
	if !l.hasDiverged() {
		l.step(consensus.Leaving{}) // hands over what the recipe conserves, such as push-sum mass
		if n := l.shutdown.AwaitHandover(); n > 0 {
			l.options.Say("leaving    %d neighbours did not acknowledge the handover", n)
		}
	}
	x := l.machine.Params()
	if l.stopReason != reasonTarget { // the target was met by the estimate itself
		x = l.retention.Model(x)
	}
	if completed && l.shutdown.HasPartners() {
		finals := l.shutdown.ExchangeFinals(ctx, l.machine.FinalEstimate(x), l.stopReason == reasonSteps)
		var count int
		x, count = l.machine.FinalAverage(x, finals)
		l.options.Say("final      average with %d finished neighbours; %d still training", count, l.shutdown.Training())
	}
	return x
}
