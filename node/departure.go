package node

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
)

// progress is what a linked neighbour that has not finished reported with its newest estimate.
type progress struct {
	steps    uint64
	stepTime consensus.Duration
}

// nearEnd is the share of train.stop after which a neighbour that leaves counts as finished.
const nearEnd = 0.8

// track notes the progress of a neighbour and returns the event for the core, to which a finished neighbour is gone.
func (l *loop) track(in gossip.Inbound) consensus.Event {
	e, ok := in.Message.(consensus.Estimate)
	if _, linked := l.progress[in.From]; ok && linked {
		l.progress[in.From] = progress{e.Steps, e.StepTime}
	}
	if ok && e.Final() {
		l.keepFinal(in.From, e)
		return consensus.Left{Peer: in.From}
	}
	return consensus.Received{From: in.From, Message: in.Message}
}

// linked returns the sources of a mix that are still there. Some recipes mix an estimate after its sender has left.
func (l *loop) linked(used []consensus.Source) []consensus.Source {
	return slices.DeleteFunc(slices.Clone(used), func(s consensus.Source) bool {
		_, ok := l.progress[s.Peer]
		return !ok
	})
}

// departed takes the loss of a neighbour.
func (l *loop) departed(peer consensus.Peer, finished bool) {
	l.retention.Left(peer, float64(l.progress[peer].steps)/float64(max(1, l.machine.Steps())), finished)
	delete(l.progress, peer)
}

// leftLate reports whether a neighbour left the run near its end. A link that a change of the graph has closed, or a
// ban, is no such case.
func (l *loop) leftLate(e gossip.Down) bool {
	moved := e.Reason == gossip.DownRewired && l.members.Alive(e.Peer) && !l.members.HasLeft(e.Peer)
	if moved || e.Reason == gossip.DownBanned {
		return false
	}
	stop := l.config.Train.Stop
	return stop.Steps > 0 && float64(l.progress[e.Peer].steps) >= nearEnd*float64(stop.Steps) ||
		stop.Time > 0 && float64(l.now()) >= nearEnd*float64(stop.Time.Core())
}

// warnOutlasted warns once that this peer trains on without neighbours that it has learned from.
func (l *loop) warnOutlasted() {
	text := ""
	switch r := l.retention; {
	case r.Anchored() && r.Alone():
		text = "training alone, anchored to the shared model so as not to forget the data of the others; " +
			"start them again for full progress"
	case r.Anchored():
		text = "some neighbours have finished; training is anchored to the shared model so as not to forget their data"
	case r.Partners() == 0 && len(l.progress) == 0 && len(l.reached) > 0:
		text = "training alone, on this peer's data only; start the others again to include theirs"
	}
	if text == l.outlasted {
		return
	}
	if l.outlasted = text; text == "" {
		l.meter.Over("W120")
		return
	}
	l.meter.Warn(l.now(), "W120", text)
	l.options.Say("warning    %s", text)
}
