package virtual

import (
	"context"
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/testnet/plan"
	"github.com/starling-ml/starling/testnet/rundir"
)

// advance runs the network up to a time. With a monitor it stops at intervals to poll it and to apply orders, which
// does not change the result unless there are orders.
func (r *simulation) advance(ctx context.Context, until consensus.Time) {
	m := r.plan.Monitor
	for m != nil && r.nextPoll <= until && ctx.Err() == nil {
		if r.network.Run(r.nextPoll); r.network.Now() < r.nextPoll {
			return // the run has stopped
		}
		m.Poll(ctx, r.nextPoll, r.sample)
		r.nextPoll += consensus.Time(m.Interval())
		select {
		case a := <-r.plan.Orders:
			r.orders++
			r.apply(a)
		default:
		}
	}
	r.network.Run(until)
}

// sample returns the state of the peers. Measuring starts at the first call, so a run that no page shows has no cost.
func (r *simulation) sample(bool) []plan.PeerSample {
	now, running, machines := r.network.Now(), r.network.Running(), r.network.Live()
	if r.probes == nil {
		r.startProbes(running)
	}
	samples := make([]plan.PeerSample, len(r.plan.Members))
	for v, m := range r.plan.Members {
		samples[v].Row = observe.PeerState{Peer: m.Name, Status: plan.Stopped}
		if len(running) == 0 || running[0] != consensus.Peer(m.Name) {
			continue
		}
		samples[v] = plan.PeerSample{Row: r.probe(running[0]).Own(now), Params: machines[0].Params()}
		samples[v].Row.Step = machines[0].Steps()
		running, machines = running[1:], machines[1:]
	}
	return samples
}

// startProbes assumes that the links between the running peers are up.
func (r *simulation) startProbes(running []consensus.Peer) {
	r.probes = map[consensus.Peer]*rundir.Probe{}
	for _, name := range running {
		r.probe(name)
	}
	for _, e := range r.plan.Graph.Edges() {
		ends := []string{r.plan.Members[e.U].Name, r.plan.Members[e.V].Name}
		for range 2 {
			if p := r.probes[consensus.Peer(ends[0])]; p != nil {
				p.Emit(r.network.Now(), observe.Link{Peer: ends[1], Up: r.probes[consensus.Peer(ends[1])] != nil})
			}
			slices.Reverse(ends)
		}
	}
}

func (r *simulation) probe(name consensus.Peer) *rundir.Probe {
	if r.probes[name] == nil {
		meter := observe.NewMeter(observe.MeterConfig{Source: observe.Source{Peer: string(name)}})
		meter.Emit(r.network.Now(), observe.RunStart{})
		r.probes[name] = rundir.NewProbe(meter, r.network.Now())
	}
	return r.probes[name]
}
