package node

// This file reports how far the run is, and which peers have finished.

import (
	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/protocol"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/node/internal/report"
	"github.com/starling-ml/starling/node/internal/script"
)

// updateProgress passes the run's clock, and whether this peer has finished, to the observers.
func (l *loop) updateProgress() {
	l.trained.Store(l.report.Trained())
	l.finished.Store(l.hasFinished())
	s, clocked := l.machine.Job()
	if !clocked {
		return
	}
	l.meter.SetProgress(report.Progress(s))
	for _, n := range s.Neighbours {
		if n.Finished {
			l.setFinished(n.Peer, 0)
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
	return false
}

// noteFinished records that a neighbour has finished, if its message is part of a final average.
func (l *loop) noteFinished(e gossip.Inbound) {
	switch m := e.Message.(type) {
	case consensus.Estimate:
		if m.Final() {
			l.setFinished(e.From, m.Steps)
		}
	case consensus.Fragment:
		if !m.Kind.HasData() && m.Phase == protocol.PhaseFinishing {
			l.setFinished(e.From, m.Steps)
		}
	}
}

func (l *loop) setFinished(peer consensus.Peer, steps uint64) {
	l.meter.SetFinished(string(peer), l.members.GivenName(peer), steps)
}

// reportEnd prints the last lines of a run that has not diverged.
func (l *loop) reportEnd(r Result) {
	l.updateProgress()
	end := report.End{Reason: r.Reason, Steps: r.Steps, Score: r.Score, Resumed: l.alreadyFinished}
	if s, clocked := l.machine.Job(); clocked {
		end.Job = &s
	}
	l.report.Done(end)
}
