package worker

import (
	"errors"

	"github.com/starling-ml/starling/train/remote"
)

// State implements Backend. The worker goroutine captures the state at the next block boundary, so that the event loop
// never waits for the trainer.
func (e *External) State() func() (State, error) {
	reply := make(chan State, 1)
	e.stateRequests <- reply
	select {
	case <-e.done: // the worker goroutine has exited
		if err := e.serveStateRequest(); err != nil {
			e.detach(err)
		}
	default:
	}
	return func() (State, error) { return <-reply, nil }
}

// serveStateRequest answers a pending call of State. Without a trainer it returns the last saved state.
func (e *External) serveStateRequest() (err error) {
	select {
	case reply := <-e.stateRequests:
		if e.trainer != nil {
			err = e.fetchState()
		}
		reply <- e.saved
	default:
	}
	return err
}

func (e *External) fetchState() error {
	state, err := e.trainer.State()
	if err != nil {
		return err
	}
	kept, err := e.trainer.Kept()
	if err != nil {
		return err
	}
	e.saved = State{Step: e.place.Load().Step, Data: state, Kept: kept}
	return nil
}

// saveByeState keeps the state that a trainer sent when it disconnected at the given step.
func (e *External) saveByeState(err error, step uint64) {
	var bye *remote.Bye
	if errors.As(err, &bye) && bye.State != nil && step >= e.saved.Step {
		e.saved.Step, e.saved.Data = step, bye.State
	}
}

// SetKept sets the tensors that are not exchanged, for the current trainer and later ones.
func (e *External) SetKept(kept []byte) error {
	e.saved.Kept = kept
	if e.trainer == nil {
		return nil
	}
	return e.trainer.SetKept(kept)
}

// Restore implements Backend. The next trainer to attach receives the state.
func (e *External) Restore(s State) error {
	e.saved = s
	return nil
}

// Reset implements Backend. The trainer is rolled back before the next block.
func (e *External) Reset() error {
	e.diverged.Store(true)
	return nil
}
