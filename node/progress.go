package node

// This file reports how far the run is, and which peers have finished.

import (
	"slices"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/config"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/script"
)

// updateProgress passes the run's clock, and whether this peer has finished, to the observers.
func (l *loop) updateProgress() {
	l.trained.Store(l.stepped)
	l.finished.Store(l.hasFinished())
	s, clocked := l.machine.Job()
	if !clocked {
		return
	}
	progress := report.Progress(s)
	progress.SumBits = l.report.SumBits()
	progress.Solo = l.report.IsSolo()
	l.meter.SetProgress(progress)
	l.inherited.Store(l.machine.Steps() - min(s.Steps, l.machine.Steps()))
	for _, n := range s.Neighbours {
		if n.Finished {
			l.setFinished(n.Peer, n.Steps)
		}
	}
}

// hasFinished reports whether this peer has reached the end of its training.
func (l *loop) hasFinished() bool {
	switch l.stopReason {
	case reasonSteps, reasonTime, reasonTarget, script.ReasonDone:
		return true
	case "":
		return l.trainerDone || l.idle()
	}
	return l.finished.Load() // an interrupt or a failure of the script after the end does not undo it
}

// noteFinished records that a neighbour has finished, if its message is part of a final average.
func (l *loop) noteFinished(e gossip.Inbound) {
	var steps uint64
	switch m := e.Message.(type) {
	case consensus.Estimate:
		if steps = m.Steps; !m.Final() {
			return
		}
	case consensus.Fragment:
		if steps = m.Steps; m.Kind.HasData() || m.Phase != protocol.PhaseFinishing {
			return
		}
	default:
		return
	}
	if s, clocked := l.machine.Job(); clocked {
		for _, n := range s.Neighbours {
			if n.Peer == e.From {
				steps = n.Steps // without those that it inherited
			}
		}
	}
	l.setFinished(e.From, steps)
}

func (l *loop) setFinished(peer consensus.Peer, steps uint64) {
	l.meter.SetFinished(string(peer), l.members.GivenName(peer), steps)
}

// reportEnd prints the last lines of a run that has not diverged.
func (l *loop) reportEnd(r Result) {
	l.updateProgress()
	end := report.End{Reason: r.Reason, Steps: r.Steps, Score: r.Score, Scores: r.Scores, Resumed: l.alreadyFinished}
	if r.Reason == reasonStopped && l.config.Worker.Kind == config.KindAttach && l.hasFinished() {
		end.Reason = script.ReasonDone // such an agent runs until it is stopped, however its script ends
	}
	if s, clocked := l.machine.Job(); clocked {
		end.Job = &s
	}
	if final := l.machine.Final(); final != nil {
		end.StoppedAt = final.StoppedAt
	}
	if end.Job != nil && end.Job.Done() {
		// The other members stop within a step, but their summaries would come too late for the stored dashboard.
		for _, row := range l.meter.State(l.now()).Peers {
			peer := consensus.Peer(row.Peer)
			if peer != l.ID() && !slices.Contains(l.neighbours, peer) && (l.members.Alive(peer) || l.members.HasLeft(peer)) {
				l.setFinished(peer, 0)
			}
		}
	}
	l.report.Done(end)
}
