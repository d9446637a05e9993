package script

// This file passes a running command from one node to the next; see package sequence.

import (
	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/train/remote"
)

// An owner is the node for which a Supervisor runs the script.
type owner struct {
	listener *remote.Listener // nil if the agent runs in another process
	say      notice.Printer
}

func (s *Supervisor) listener() *remote.Listener { return s.owner.Load().listener }

func (s *Supervisor) say(format string, args ...any) { s.owner.Load().say(format, args...) }

// HandOver implements sequence.Script. To its owner, the script has then exited successfully.
func (s *Supervisor) HandOver() bool {
	s.handover.Lock()
	defer s.handover.Unlock()
	select {
	case <-s.ending:
		return false
	default:
	}
	s.handedOver.Store(true)
	s.exited <- Exit{Reason: ReasonDone}
	return true
}

func (s *Supervisor) takeOver(next *owner) {
	s.owner.Store(next)
	s.trained.Store(false)
	s.cannotSkip.Store(false)
	s.progress.reset()
	s.completed.Store(false)
	s.handedOver.Store(false)
	s.config.Gate.Proceed()
}

// Abandon implements sequence.Script.
func (s *Supervisor) Abandon() {
	s.handedOver.Store(false)
	s.Stop(false, nil)
}
