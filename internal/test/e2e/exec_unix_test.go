//go:build unix

package e2e

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/starling-ml/starling/internal/test/testkit"
)

// A script gets the signals that mean what it makes of them: loop ends with the next step.
func TestSignalsForTheScript(t *testing.T) {
	testkit.Process(t)
	t.Parallel()
	dir, args := scripted(t)
	agent, _ := start(t, "recipe", append(args, "1000000000")...)
	appears(t, filepath.Join(dir, "*", "ckpt-*")) // it has trained, and listens
	if err := agent.Process.Signal(syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	if err := agent.Wait(); err != nil {
		t.Fatal(err)
	}
}
