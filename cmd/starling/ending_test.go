//go:build !race

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

const halfOfTheClasses = `
train: {lr: 0.4, stop: {steps: 1500}, eval_every: 0}
data: {index: %d, partitions: [{only_classes: [0, 1, 2, 3, 4]}, {only_classes: [5, 6, 7, 8, 9]}]}
worker: {compute: {step: %s}}
checkpoint: {dir: checkpoints, every: 200ms}
`

func TestARunEndsWithTheSharedModel(t *testing.T) {
	testkit.Slow(t)
	const fast, slow, nobody = 0, 1, -1
	var cases sync.WaitGroup // the agents mostly sleep, so all cases run at once
	defer cases.Wait()
	for name, c := range map[string]struct {
		victim, clock int // the victim is killed when clock has saved step 1000
		restart       bool
	}{
		"no kill":                    {victim: nobody},
		"fast killed":                {fast, fast, false},
		"fast restarted":             {fast, fast, true},
		"slow killed":                {slow, fast, false},
		"slow restarted":             {slow, fast, true},
		"slow restarted while alone": {slow, slow, true},
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				agents := []*agentProcess{
					newAgentProcess(t, halfOfTheClasses, fast, "2ms"), newAgentProcess(t, halfOfTheClasses, slow, "6ms"),
				}
				var addrs [2]string
				addrs[slow] = agents[slow].up()
				addrs[fast] = agents[fast].up("--peer", addrs[slow])
				if c.victim != nobody {
					agents[c.clock].awaitCheckpoint(1000)
					agents[c.victim].kill()
				}
				if c.restart {
					agents[c.victim].up("--peer", addrs[1-c.victim])
				}
				for i, a := range agents {
					if <-a.done; (i != c.victim || c.restart) && !a.cmd.ProcessState.Success() {
						t.Errorf("agent %d: %v\n%s", i, a.cmd.ProcessState, a.log())
					}
					accuracy := a.exportedAccuracy()
					if t.Logf("agent %d: accuracy %.3f", i, accuracy); accuracy <= 0.95 {
						t.Errorf("want more than 0.95:\n%s", a.log())
					}
				}
				if c.victim != slow {
					agents[slow].find(`warning +(training alone, anchored)`)
				}
			})
		})
	}
}

func (a *agentProcess) awaitCheckpoint(step uint64) {
	a.until("the checkpoint", func() bool {
		saved, _ := filepath.Glob(filepath.Join(a.dir, "checkpoints", "ckpt-*")) // the pattern is valid
		return len(saved) > 0 && filepath.Base(saved[len(saved)-1]) >= fmt.Sprintf("ckpt-%08d", step)
	})
}

func (a *agentProcess) exportedAccuracy() (accuracy float64) {
	a.run("model", "export", "checkpoints", "model.safetensors")
	out := a.run("model", "eval", "model.safetensors", "-f", "agent.yaml")
	_, rest, _ := strings.Cut(out, "accuracy")
	if _, err := fmt.Sscan(rest, &accuracy); err != nil {
		a.tb.Fatalf("%v in\n%s", err, out)
	}
	return accuracy
}
