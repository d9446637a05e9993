package worker

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
)

// A run can finish between a checkpoint's request and the block that would answer it.
func TestStateIsServedAfterItsBlockWasCancelled(t *testing.T) {
	e := &External{stateRequests: make(chan chan stateReply, 1), done: make(chan struct{})}
	e.mode = &wholeModel{External: e}
	w := New(e)
	wait := e.State()
	w.Submit(consensus.Train{Block: 1, Steps: 1})
	w.Cancel(1)
	go w.Run()
	defer w.Halt()
	e.ServeState(w)
	if _, err := wait(); err != nil {
		t.Error(err)
	}
}
