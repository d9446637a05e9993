package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/consensus"
	"github.com/starling-ml/starling/node/internal/worker"
)

func TestMeanLossSkipsStepsWithoutOne(t *testing.T) {
	t.Parallel()
	var line string
	r := Reporter{Config: Config{
		Now: func() consensus.Time { return 0 },
		Say: func(format string, args ...any) { line = fmt.Sprintf(format, args...) },
	}}
	r.Block(worker.Result{Trained: consensus.Trained{Steps: 6}, NoLoss: true})
	r.Block(worker.Result{Trained: consensus.Trained{Steps: 2, Loss: 4}})
	if r.printProgress(Status{}); !strings.Contains(line, "loss 4.0000") {
		t.Errorf("printed %q", line)
	}
}
