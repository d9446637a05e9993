package node

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/checkpoint"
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
	found := observe.StateFetch{Outcome: "fetched"}
	switch {
	case a.err == nil:
		l.adopt(a.state.Snapshot)
		found = l.reportFetch(a.state)
	case errors.Is(a.err, gossip.ErrNoState):
		found.Outcome = "new"
	default:
		found.Outcome, found.Error = "failed", a.err.Error()
		l.options.Say("state      %v; starting from the initial parameters", a.err)
	}
	l.meter.Emit(l.now(), found)
	if len(l.members.List()) > 1 {
		l.onMembersChanged()
	}
	l.startTraining()
}

// reportFetch reports a completed state transfer and returns its log event.
func (l *loop) reportFetch(s gossip.State) observe.StateFetch {
	e := observe.StateFetch{
		Outcome: "fetched", Origin: string(s.Origin), Round: s.Round, Step: s.Steps, Bytes: s.Bytes,
		Took: observe.Number(s.Took.Seconds()),
	}
	for _, m := range l.mesh.Members() { // the loop may not have seen all donors yet
		l.members.SetName(m.Peer, m.Name)
	}
	var names []string
	for _, donor := range s.Donors {
		e.Donors = append(e.Donors, string(donor))
		names = append(names, l.members.Name(donor))
	}
	l.options.Say("state      fetched step %s from %s: %s in %.1f s, checksum ok",
		withCommas(s.Steps), strings.Join(names, ", "), checkpoint.Size(s.Bytes), s.Took.Seconds())
	return e
}

// adopt replaces the machine with one that starts from s.
func (l *loop) adopt(s consensus.Snapshot) {
	config, err := l.machineConfig()
	if err == nil {
		l.machine, err = consensus.Join(config, s)
	}
	if err != nil {
		panic("node: a state that fits the model cannot be begun with: " + err.Error())
	}
	l.retention.Joined(s.Steps)
	l.storeEstimate()
}

// onServed reports a state transfer to a joining peer.
func (l *loop) onServed(e gossip.Served) {
	l.meter.Emit(l.now(), observe.StateServe{
		Peer: string(e.To), Step: e.Snapshot.Steps, Bytes: e.Bytes, Took: observe.Number(e.Took.Seconds()),
	})
	l.options.Say("served     %s with the state of step %s: %s in %.1f s",
		e.Name, withCommas(e.Snapshot.Steps), checkpoint.Size(e.Bytes), e.Took.Seconds())
}

// withCommas formats n with thousands separators.
func withCommas(n uint64) string {
	digits := strconv.FormatUint(n, 10)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
