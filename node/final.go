package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/script"
)

const (
	// finalWait is how long a finished peer waits for neighbours to finish once they have its final estimate.
	finalWait = 2 * time.Second
	// finalTimeout bounds the whole exchange, the transfer of the estimates included.
	finalTimeout = 10 * time.Second
	// minFinalSteps is the minimum number of local steps for which a neighbour's final estimate stays valid.
	minFinalSteps = 30
)

// finalEstimate is the contribution of a finished neighbour to the final average.
type finalEstimate struct {
	params []float32
	// It is stale after this time or this local step, whichever comes first.
	expires  time.Time
	lastStep uint64
}

// completed reports whether the peer has done all its training, as opposed to being interrupted.
func (l *loop) completed() bool {
	return !l.alreadyFinished && (l.stopReason == "steps" || l.stopReason == "time" || l.stopReason == script.ReasonDone)
}

// keepFinal stores the final estimate of a neighbour.
func (l *loop) keepFinal(from consensus.Peer, e consensus.Estimate) {
	if _, linked := l.progress[from]; !linked {
		return
	}
	l.expireFinals()
	if steps := l.machine.Steps(); len(l.finals) <= len(l.neighbours)+maxDeparted {
		l.finals[from] = finalEstimate{e.Params, time.Now().Add(finalTimeout), steps + steps/4 + minFinalSteps}
	}
	l.departed(from, true)
}

// maxDeparted bounds the final estimates that are kept beyond one for each neighbour.
const maxDeparted = 16

func (l *loop) expireFinals() {
	maps.DeleteFunc(l.finals, func(_ consensus.Peer, f finalEstimate) bool {
		return time.Now().After(f.expires) || l.machine.Steps() > f.lastStep
	})
}

// finalAverage sends own to the neighbours and returns its average with those that finish at about the same time.
// What the others have learned so far is in own already.
func (l *loop) finalAverage(ctx context.Context, own []float32) []float32 {
	l.expireFinals()
	if l.retention.Partners()+len(l.finals) == 0 {
		return own
	}
	message := l.machine.FinalEstimate(own)
	l.handing = map[consensus.Peer]uint64{}
	for _, peer := range slices.Concat(slices.Collect(maps.Keys(l.progress)), slices.Collect(maps.Keys(l.finals))) {
		l.handing[peer] = message.Seq
	}
	for peer := range l.handing {
		l.mesh.Send(peer, message, false)
	}
	ctx, cancel := context.WithTimeout(ctx, finalTimeout)
	defer cancel()
	l.drain(ctx, func() bool { return len(l.handing) > 0 })
	ctx, cancel = context.WithTimeout(ctx, finalWait)
	defer cancel()
	l.drain(ctx, l.expectsFinal)

	inputs := map[consensus.Peer][]float32{}
	for peer, f := range l.finals {
		inputs[peer] = f.params
	}
	x, count := l.machine.FinalAverage(own, inputs)
	l.options.Say("final      average with %d finished neighbours; %d still training", count, len(l.progress))
	return x
}

// expectsFinal reports whether a neighbour may finish within finalWait. Only a limit on steps lets a peer rule it out.
func (l *loop) expectsFinal() bool {
	for _, p := range l.progress {
		left := float64(l.config.Train.Stop.Steps) - float64(p.steps)
		if l.stopReason != "steps" || left*float64(p.stepTime) <= float64(finalWait) {
			return true
		}
	}
	return false
}

// drain takes the events of the network after training has ended, while waiting holds and ctx is not done.
func (l *loop) drain(ctx context.Context, waiting func() bool) {
	for waiting() {
		select {
		case <-ctx.Done():
			return
		case ev := <-l.mesh.Events():
			l.handed(ev)
			switch e := ev.(type) {
			case gossip.Inbound:
				l.track(e)
			case gossip.Down:
				l.departed(e.Peer, false)
			case gossip.Wanted:
				e.Answer(l.joinSnapshots())
			case nil: // closed
				return
			}
		}
	}
}
