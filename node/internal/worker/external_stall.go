package worker

// This file disconnects a trainer that takes too long.

import (
	"fmt"
	"time"

	"github.com/starling-ml/starling/node/internal/script"
)

// stallAfter returns the time after which a step has stalled, given the longest earlier step. The first step gets more
// time, because it may compile the model or load data.
func stallAfter(longest time.Duration) time.Duration {
	if longest == 0 {
		return time.Minute
	}
	return max(20*time.Second, 10*longest)
}

// ExcuseStep makes CheckStall time the current step from now on, because the trainer waits for other peers.
func (e *External) ExcuseStep() { e.excusedAt = time.Now() }

// CheckStall returns a warning if the current step has stalled, or "". A trainer that exceeds a non-zero timeout is
// disconnected and its script restarted.
func (e *External) CheckStall(timeout time.Duration) string {
	t := e.status.attached.Load()
	if t == nil {
		return ""
	}
	busy, longest := min(t.Busy(), time.Since(e.excusedAt)), e.status.longest()
	text := fmt.Sprintf("%s has been at one step for %s; the longest before took %s",
		t, busy.Round(time.Second), longest.Round(time.Millisecond))
	switch {
	case timeout > 0 && busy > timeout:
		t.Close()
		if e.script != nil {
			e.script.Restart()
		}
		return text + ": disconnected after worker.timeout"
	case busy > stallAfter(longest):
		return text + "; unless it waits for input, worker.timeout can end it"
	}
	return ""
}

// stepGrace returns how long a trainer may take to finish its step at shutdown. In place it follows the step time,
// because a trainer that is disconnected may take all steps since the last checkpoint with it.
func (e *External) stepGrace() time.Duration {
	const least = 10 * time.Second
	if !e.model.InPlace {
		return least
	}
	return min(max(least, 2*e.status.longest()), turnGrace).Round(time.Second)
}

// turnGrace is the additional time for a turn of the agent, which may be streaming a large state.
const turnGrace = 5 * time.Minute

// BeginShutdown disconnects the trainer unless it finishes its step within stepGrace.
func (e *External) BeginShutdown() {
	if e.script != nil {
		e.script.NoRestarts()
	}
	stepGrace := e.stepGrace()
	how := "a second Ctrl-C exits at once, without a checkpoint"
	select {
	case <-e.cancel:
	default:
		e.abort, how = e.cancel, "Ctrl-C ends it at once"
	}
	go func() {
		defer time.AfterFunc(script.NoticeAfter, func() {
			if t := e.status.attached.Load(); t != nil {
				e.say("trainer    %s has up to %s to end its step; %s", t, stepGrace, how)
			}
		}).Stop()
		for _, grace := range []time.Duration{stepGrace, turnGrace} {
			select {
			case <-e.custody.returned:
				return
			case <-e.abort:
			case <-time.After(grace):
			}
			if t := e.status.attached.Load(); t != nil && t.Busy() > 0 {
				break
			}
		}
		if t := e.status.attached.Load(); t != nil {
			t.Close()
		}
	}()
}
