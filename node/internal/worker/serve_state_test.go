package worker

import (
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/train/remote"
)

// A run can finish between a checkpoint's request and the block that would answer it.
func TestDismissAnswersTheRequestOfACancelledBlock(t *testing.T) {
	e := newExternal(&setup{listener: &remote.Listener{}})
	d := e.custody.driver()
	d.mode = &wholeModel{driver: d}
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

func TestTheEventLoopHasTheDriverOnlyWhileTheWorkerDoesNot(t *testing.T) {
	e := newExternal(&setup{})
	lent := e.lend()
	func() {
		defer func() {
			if recover() == nil {
				t.Error("the event loop has got the driver of a running worker")
			}
		}()
		e.SetPace(nil, nil)
	}()
	if lent.finish(); e.custody.driver() != lent {
		t.Error("the driver has not returned")
	}
}
