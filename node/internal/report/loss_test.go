package report

import (
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/internal/worker"
)

func TestWarnsUntilTheLossIsFiniteAgain(t *testing.T) {
	t.Parallel()
	r, out := newReporter(0)
	for i, c := range []struct {
		block  worker.Result
		warned bool
	}{
		{worker.Result{NoLoss: true}, false},
		{worker.Result{NoLoss: true, LossNotFinite: true}, true},
		{worker.Result{LossNotFinite: true}, true},
		{worker.Result{NoLoss: true}, true},
		{worker.Result{}, false},
	} {
		r.Block(c.block)
		if warning := r.Meter.State(0).Warning; (warning != "") != c.warned {
			t.Errorf("block %d: the warning is %q", i, warning)
		}
	}
	if strings.Count(out.String(), "loss is NaN or infinite") != 1 {
		t.Errorf("printed %q, want one warning", out)
	}
}
