//go:build unix

package e2e

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
	"github.com/starling-ml/starling/node/checkpoint"
)

// Data may be large, and come slowly. Here they never come.
func TestAnInterruptEndsTheReadingOfData(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	for _, command := range []string{"up", "model"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			pipe := filepath.Join(dir, "pipe.csv")
			if err := syscall.Mkfifo(pipe, 0o600); err != nil {
				t.Skip(err)
			}
			config := filepath.Join(dir, "a.yaml")
			text := "version: 1\nrun: a\ntrain: {task: {dataset: csv, path: " + pipe + ", label: y, model: softmax}}\n"
			if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			model := filepath.Join(dir, "model.safetensors")
			var empty bytes.Buffer
			err := checkpoint.WriteTensors(&empty, nil, nil)
			if err := errors.Join(err, os.WriteFile(model, empty.Bytes(), 0o600)); err != nil {
				t.Fatal(err)
			}
			args := map[string][]string{"up": {"up", "--http", ""}, "model": {"model", "eval", model}}[command]
			cmd, _, lines := launch(t, append(args, "-f", config)...)
			data, err := os.OpenFile(pipe, os.O_WRONLY, 0) // when the program has it open too
			if err != nil {
				t.Fatal(err)
			}
			defer data.Close()
			if err := cmd.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			await(t, lines, "interrupted")
			if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exitInterrupted {
				t.Errorf("got %v", err)
			}
		})
	}
}
