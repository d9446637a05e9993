package worker

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/remote"
)

// A run can finish between a checkpoint's request and the block that would answer it.
func TestDismissAnswersTheRequestOfACancelledBlock(t *testing.T) {
	e := &External{
		listener: &remote.Listener{}, stateRequests: make(chan chan stateReply, maxStateRequests), done: make(chan struct{}),
	}
	e.mode = &wholeModel{External: e}
	w := New(e)
	periodic := e.State()
	w.Submit(consensus.Train{Block: 1, Steps: 1})
	w.Cancel(1)
	go w.Run()
	defer w.Halt()
	final := e.State()
	e.Dismiss(w, nil, true)
	for _, wait := range []func() (State, error){periodic, final} {
		if _, err := wait(); err != nil {
			t.Error(err)
		}
	}
}
