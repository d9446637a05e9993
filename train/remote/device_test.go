package remote

import (
	"testing"
	"time"
)

func TestGivenReportsWaitsAndALoss(t *testing.T) {
	var l late
	for _, given := range []Message{{Waited: 0.5, Loss: new(2.0)}, {Waited: -1}, {Waited: 1e300}} {
		l.add(given)
	}
	if want := maxWaited + time.Second/2; l.reads != 3 || l.waited != want {
		t.Errorf("got %d reads that waited %s, want 3 and %s", l.reads, l.waited, want)
	}
	if first, second := l.takeLoss(), l.takeLoss(); first.Loss == nil || *first.Loss != 2 || second.Loss != nil {
		t.Errorf("got %+v and then %+v, want the loss 2 once", first, second)
	}
}
