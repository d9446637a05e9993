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

// arrival is how the search for the state of a run ended.
type arrival struct {
	state gossip.State
	err   error
}

// join looks for the state of the run beside the loop. Until that is over this peer trains nothing and has no
// links: a neighbour that says nothing for as long as a large model takes would hold up all who wait for it.
func (l *loop) join(ctx context.Context) {
	l.arrived = make(chan arrival, 1)
	go func() {
		state, err := l.mesh.FetchState(ctx, 0)
		for tries := 0; errors.Is(err, gossip.ErrNoState) && l.follows() && tries < patientTries; tries++ {
			select {
			case <-time.After(untilAgain):
			case <-ctx.Done():
			}
			state, err = l.mesh.FetchState(ctx, 0)
		}
		l.arrived <- arrival{state, err}
	}()
}

// How often, and after which time, a peer asks again for the model of the one that begins the run.
const (
	patientTries = 40
	untilAgain   = 250 * time.Millisecond
)

// follows tells whether another peer begins the run. Models of training scripts are initialised differently on
// every peer, and the average of two is worth nothing: of those that start together, the one with the lowest id
// begins, and the others take its model.
func (n *Node) follows() bool {
	return !n.model.common && slices.ContainsFunc(n.mesh.Members(), func(m gossip.Member) bool { return m.Peer < n.ID() })
}

// joined begins with what was found, or with the initial parameters.
func (l *loop) joined(a arrival) {
	l.joining = false
	found := observe.StateFetch{Outcome: "fetched"}
	switch {
	case a.err == nil:
		l.adopt(a.state.Snapshot)
		found = l.fetched(a.state)
	case errors.Is(a.err, gossip.ErrNoState):
		found.Outcome = "new"
	default:
		found.Outcome, found.Error = "failed", a.err.Error()
		l.options.Say("state      %v; starting from the initial parameters", a.err)
	}
	l.meter.Emit(l.now(), found)
	if len(l.members.list) > 1 {
		l.rewired()
	}
	l.train()
}

// fetched tells whose state this peer has begun with.
func (l *loop) fetched(s gossip.State) observe.StateFetch {
	e := observe.StateFetch{
		Outcome: "fetched", Origin: string(s.Origin), Round: s.Round, Step: s.Steps, Bytes: s.Bytes,
		Took: observe.Number(s.Took.Seconds()),
	}
	for _, m := range l.mesh.Members() { // some are news to the loop
		l.members.names[m.Peer] = m.Name
	}
	var names []string
	for _, donor := range s.Donors {
		e.Donors = append(e.Donors, string(donor))
		names = append(names, l.members.name(donor))
	}
	l.options.Say("state      fetched step %s from %s: %s in %.1f s, checksum ok",
		grouped(s.Steps), strings.Join(names, ", "), checkpoint.Size(s.Bytes), s.Took.Seconds())
	return e
}

// adopt makes the machine anew, that of a peer that begins with a snapshot.
func (l *loop) adopt(s consensus.Snapshot) {
	config, err := l.machineConfig()
	if err == nil {
		l.machine, err = consensus.Join(config, s)
	}
	if err != nil {
		panic("node: a state that fits the model cannot be begun with: " + err.Error())
	}
	l.retention.Together = s.Steps
	l.keep()
}

// served tells that somebody has joined with the help of this peer.
func (l *loop) served(e gossip.Served) {
	l.meter.Emit(l.now(), observe.StateServe{
		Peer: string(e.To), Step: e.Snapshot.Steps, Bytes: e.Bytes, Took: observe.Number(e.Took.Seconds()),
	})
	l.options.Say("served     %s with the state of step %s: %s in %.1f s",
		e.Name, grouped(e.Snapshot.Steps), checkpoint.Size(e.Bytes), e.Took.Seconds())
}

// grouped writes a number with a comma between thousands.
func grouped(n uint64) string {
	digits := strconv.FormatUint(n, 10)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
