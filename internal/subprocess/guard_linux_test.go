package subprocess

import (
	"errors"
	"os/exec"
	"testing"
	"time"
)

func TestAGuardFindsAChildWhoseIDItWasNotTold(t *testing.T) {
	t.Parallel()
	child := exec.Command("sh", "-c", "echo; sleep 30; true")
	SetGroup(child, NoSignal)
	out, pipeErr := child.StdoutPipe()
	g, err := startGuard(child, time.Second)
	if err := errors.Join(err, pipeErr, child.Start()); err != nil {
		t.Fatal(err)
	}
	out.Read(make([]byte, 1))
	g.release()
	if child.Wait() == nil {
		t.Error("the child has run to its end")
	}
}
