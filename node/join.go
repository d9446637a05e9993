package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/observe"
)

// joinResult is the outcome of a state transfer.
type joinResult struct {
	state gossip.State
	err   error
}

// join fetches the state of the run in the background. Until then the peer neither trains nor opens links, because its
// neighbours would wait for it during the whole transfer.
func (l *loop) join(ctx context.Context) {
	l.joined = make(chan joinResult, 1)
	go func() {
		state, err := l.mesh.FetchState(ctx, 0)
		for tries := 0; errors.Is(err, gossip.ErrNoState) && l.awaitsInitialModel() && tries < joinRetries; tries++ {
			select {
			case <-time.After(joinRetryInterval):
			case <-ctx.Done():
			}
			state, err = l.mesh.FetchState(ctx, 0)
		}
		l.joined <- joinResult{state, err}
	}()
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
	return !n.model.Common && slices.ContainsFunc(n.mesh.Members(), func(m gossip.Member) bool { return m.Peer < n.ID() })
}

// onJoined starts training from the fetched state, or else from the initial parameters.
func (l *loop) onJoined(a joinResult) {
	l.joining = false
	switch {
	case a.err == nil:
		l.adopt(a.state.Snapshot)
		for _, m := range l.mesh.Members() { // the loop may not have seen all donors yet
			l.members.SetName(m.Peer, m.Name)
		}
		l.report.Fetched(a.state)
	case errors.Is(a.err, gossip.ErrNoState):
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "new"})
	default:
		l.meter.Emit(l.now(), observe.StateFetch{Outcome: "failed", Error: a.err.Error()})
		l.options.Say("state      %v; starting from the initial parameters", a.err)
	}
	if len(l.members.List()) > 1 {
		l.onMembersChanged()
	}
	l.startTraining()
}

// adopt replaces the machine with one that starts from s.
func (l *loop) adopt(s consensus.Snapshot) {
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
