package node

import (
	"errors"
	"fmt"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/gossip"
	"github.com/starling-ml/starling/observe"
	"github.com/starling-ml/starling/wire"
)

// expel temporarily bans a neighbour that sent an invalid estimate.
func (l *loop) expel(e consensus.Expel) {
	detail := observe.Poison(e)
	l.mesh.Expel(e.Peer, detail)
	l.report.Rejected(gossip.Rejected{
		Peer: e.Peer, Reason: wire.Reason(e.Reason), Detail: detail, Count: 1,
	})
}

// hasDiverged reports whether the run ended because training diverged. Any other failure leaves a usable estimate.
func (l *loop) hasDiverged() bool { return errors.Is(l.err, ErrDiverged) }

// onDiverged resets the trainer after the machine has rolled back a diverged block, or ends the run if no retries are
// left.
func (l *loop) onDiverged(e consensus.Diverged) {
	what := e.What
	if e.At >= 0 {
		what += fmt.Sprintf(", in tensor %q", l.model.Name(e.At))
	}
	l.err = &divergenceError{step: e.Steps, cause: errors.New(what)}
	if e.Tries > 0 {
		if err := l.worker.Reset(); err == nil {
			l.options.Say("%v; nothing of it was published, going back (tries left: %d)", l.err, e.Tries)
			l.err = nil
			return
		}
	}
	l.stopReason = "diverged"
}
