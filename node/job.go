package node

import (
	"slices"
	"strings"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/consensus/lifecycle"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/internal/settings"
)

// goalSetting is the key of train.goal among the advisory settings of a hello. Earlier releases do not send it.
const goalSetting = "train.goal="

// clocked reports whether the run is one job, with a clock.
func (n *Node) clocked() bool { return n.config.Train.Goal == settings.Sooner }

// goal returns train.goal with its default.
func (n *Node) goal() settings.Goal {
	if n.clocked() {
		return settings.Sooner
	}
	return settings.Better
}

// joined returns the event for a new link. A neighbour gets the clock's messages only if its hello asks for them.
func (l *loop) joined(e gossip.Up) consensus.Joined {
	if !l.clocked() {
		return consensus.Joined{Peer: e.Peer}
	}
	if !strings.Contains(e.Settings, goalSetting) {
		l.report.NoClock(e.Peer)
	}
	keeps := slices.Contains(strings.Fields(e.Settings), goalSetting+string(settings.Sooner))
	return consensus.Joined{Peer: e.Peer, NoClock: !keeps}
}

// onHalt ends training at a limit. A script whose own total is reached ends as if its loop had: it gets the final model
// and may then go on, for example to evaluate it.
func (l *loop) onHalt(e consensus.Halt) {
	job, _ := l.machine.Job()
	switch limit := uint64(l.config.Train.Stop.Steps); {
	case l.external == nil || !job.Done() || limit > 0 && job.Position >= float64(limit) && l.external.Total() != limit:
		l.stopFor(string(e.Limit))
	case l.trains():
		l.trainerDone, l.finishDue = true, true
	}
}

// finishJob takes the final average without waiting for the script's step, so that a slow peer delays no other.
func (l *loop) finishJob() {
	if l.finishDue = false; l.stopReason == "" && l.machine.Phase() < lifecycle.Finishing {
		l.finish()
	}
}
