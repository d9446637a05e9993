//go:build !race

package main

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/starling-ml/starling/node/checkpoint"
)

// TestAnArm64AgentMixesWithThisOne runs the program in ARM64_STARLING under qemu; .ci/run arm64 builds it. Each agent
// has half of the classes, so only mixing gives it a high accuracy. The run has a clock, so both end together with one
// model, however slow the emulator is.
func TestAnArm64AgentMixesWithThisOne(t *testing.T) {
	program := os.Getenv("ARM64_STARLING")
	if program == "" {
		t.Skip("ARM64_STARLING is not set")
	}
	emulator := t.TempDir()
	//nolint:gosec // it must be executable
	if err := os.WriteFile(filepath.Join(emulator, "starling"),
		[]byte("#!/bin/sh\nexec qemu-aarch64 \"$ARM64_STARLING\" \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	const sections = `
train: {recipe: %s, task: {model: %s}, lr: 0.4, goal: sooner, stop: {steps: 1000}, eval_every: 0}
data: {index: %d, partitions: [{only_classes: [0, 1, 2, 3, 4]}, {only_classes: [5, 6, 7, 8, 9]}]}
worker: {compute: {step: 10ms}}
checkpoint: {dir: checkpoints}
`
	native := os.Getenv("PATH")
	// Under emulation, trickle can afford so few exchanges that hidden layers would drift apart on a slow host.
	for recipe, model := range map[string]string{"auto": "mlp-48", "trickle": "softmax"} {
		t.Run(recipe, func(t *testing.T) {
			arm, amd := newAgentProcess(t, sections, recipe, model, 0), newAgentProcess(t, sections, recipe, model, 1)
			t.Setenv("PATH", emulator+string(os.PathListSeparator)+native)
			address := arm.up("--set", "train.min_peers=2")
			t.Setenv("PATH", native)
			amd.up("--peer", address, "--set", "train.min_peers=2")
			var models [2][]checkpoint.Tensor
			for i, a := range []*agentProcess{arm, amd} {
				if a.until("the end", a.ended); !a.cmd.ProcessState.Success() {
					t.Fatalf("%v\n%s", a.cmd.ProcessState, a.log())
				}
				accuracy := a.exportedAccuracy()
				if t.Logf("accuracy %.3f", accuracy); accuracy <= 0.9 {
					t.Errorf("want more than 0.9:\n%s", a.log())
				}
				var err error
				if models[i], _, err = checkpoint.ReadModel(filepath.Join(a.dir, "model.safetensors")); err != nil {
					t.Fatal(err)
				}
			}
			if !reflect.DeepEqual(models[0], models[1]) {
				t.Errorf("the final models differ:\n%s\n%s", arm.log(), amd.log())
			}
		})
	}
}
