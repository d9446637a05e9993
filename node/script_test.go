package node

import (
	"os/exec"
	"testing"
)

// A data loader that goes on after its script, with the same standard error, makes no failure of a success.
func TestAScriptThatLeavesAProcessBehindHasSucceeded(t *testing.T) {
	t.Parallel()
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Skip(err)
	}
	var s console
	c := &Config{Worker: Worker{Command: []string{shell, "-c", "sleep 600 & exit 0"}, Restarts: 1}}
	if err := RunScript(t.Context(), c, s.say); err != nil {
		t.Errorf("it ended with %v", err)
	}
	if text := s.text(); len(s.lines) != 1 {
		t.Errorf("it said\n%s", text)
	}
}
