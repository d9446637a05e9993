package local

import (
	"time"

	"github.com/starling-ml/starling/testnet"
)

// schedule releases a plan's actions when they are due.
type schedule struct {
	actions []testnet.Action // still to come
	start   time.Time
	timer   *time.Timer
}

func newSchedule(actions []testnet.Action, start time.Time) *schedule {
	s := &schedule{actions: actions, start: start, timer: time.NewTimer(0)}
	s.arm()
	return s
}

// arm sets the timer for the next action, if there is one.
func (s *schedule) arm() {
	s.timer.Stop()
	if len(s.actions) > 0 {
		s.timer.Reset(time.Until(s.start.Add(s.actions[0].At)))
	}
}

// due removes and returns the actions that are due.
func (s *schedule) due() []testnet.Action {
	count := 0
	for count < len(s.actions) && time.Since(s.start) >= s.actions[count].At {
		count++
	}
	due := s.actions[:count]
	s.actions = s.actions[count:]
	s.arm()
	return due
}
