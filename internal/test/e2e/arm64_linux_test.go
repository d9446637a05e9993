package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// TestAnArm64AgentMixesWithThisOne runs the program in ARM64_STARLING under qemu. The run has a clock, so both agents
// end together with one model, however slow the emulator is.
func TestAnArm64AgentMixesWithThisOne(t *testing.T) {
	testkit.Processors(t)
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
	for recipe, model := range map[string]string{"auto": "mlp-48", "trickle": "softmax"} {
		t.Run(recipe, func(t *testing.T) {
			arm, amd := newAgentProcess(t, sections, recipe, model, 0), newAgentProcess(t, sections, recipe, model, 1)
			t.Setenv("PATH", emulator+string(os.PathListSeparator)+native)
			address := arm.up("--set", "train.min_peers=2")
			t.Setenv("PATH", native)
			amd.up("--peer", address, "--set", "train.min_peers=2")
			arm.succeeds()
			amd.succeeds()
			if arm.exportedHash() != amd.exportedHash() {
				t.Errorf("the final models differ:\n%s\n%s", arm.log(), amd.log())
			}
		})
	}
}
