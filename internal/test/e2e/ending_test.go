package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/wire"
)

const oneOfThree = `
name: p%d
train: {goal: sooner, min_peers: 3, stop: {steps: 200}, eval_every: 0}
data: {index: %[1]d, partitions: [{}, {}, {}]}
worker: {compute: {step: 10ms}}
checkpoint: {dir: checkpoints}
observe: {events: {file: events.jsonl}}
`

// This is the run of real processes in the default tier.
func TestThreeAgentsEndWithOneModel(t *testing.T) {
	if err := testkit.TrackSources(); err != nil {
		t.Fatal(err)
	}
	var agents []*agentProcess
	flags := []string{"--set", "network.dead_after=1m"}
	for i := range 3 {
		agents = append(agents, newAgentProcess(t, oneOfThree, i))
		flags = append(flags, "--peer", agents[i].up(flags...))
	}
	var hashes []wire.Hash
	for i, a := range agents {
		a.succeeds()
		hashes = append(hashes, a.exportedHash())
		if hashes[i] != hashes[0] {
			t.Errorf("p%d ends with another model than p0:\n%s\n\n%s", i, a.log(), agents[0].log())
		}
		a.find(`done +(reached the step limit)`)
		if events := content(t, filepath.Join(a.dir, "events.jsonl")); !strings.Contains(events, `"ev":"run.end"`) {
			t.Errorf("the event log of p%d has no end", i)
		}
	}
}

const halfOfTheClasses = `
train: {lr: 0.4, stop: {steps: 1500}, eval_every: 0}
data: {index: %d, partitions: [{only_classes: [0, 1, 2, 3, 4]}, {only_classes: [5, 6, 7, 8, 9]}]}
worker: {compute: {step: %s}}
checkpoint: {dir: checkpoints, every: 200ms}
`

// The run has no clock, so the fast agent finishes first.
func TestARunEndsAfterAKill(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	const fast, slow = 0, 1
	for name, c := range map[string]struct {
		victim  int
		restart bool
	}{
		"slow killed":    {slow, false},
		"fast restarted": {fast, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			agents := []*agentProcess{
				newAgentProcess(t, halfOfTheClasses, fast, "2ms"), newAgentProcess(t, halfOfTheClasses, slow, "6ms"),
			}
			contact := agents[slow].up()
			agents[fast].up("--peer", contact)
			agents[fast].awaitCheckpoint(1000)
			agents[slow].awaitCheckpoint(1)
			agents[c.victim].kill()
			if c.restart {
				agents[fast].up("--peer", contact)
				agents[fast].find(`(resumed +ckpt-)`)
			}
			for i, a := range agents {
				if i != c.victim || c.restart {
					a.succeeds()
				}
				a.run("model", "export", "checkpoints", "model.safetensors")
				a.run("model", "eval", "model.safetensors", "-f", "agent.yaml")
			}
		})
	}
}

func (a *agentProcess) awaitCheckpoint(step uint64) {
	a.until("the checkpoint", func() bool {
		saved, _ := filepath.Glob(filepath.Join(a.dir, "checkpoints", "ckpt-*")) // the pattern is valid
		return len(saved) > 0 && filepath.Base(saved[len(saved)-1]) >= fmt.Sprintf("ckpt-%08d", step)
	})
}
