//go:build unix

package script

import (
	"os/exec"
	"testing"

	"github.com/starling-ml/starling/internal/notice"
	"github.com/starling-ml/starling/internal/subprocess"
	"github.com/starling-ml/starling/node/config"
)

func TestAScriptThatFailsDuringShutdownIsNotRestarted(t *testing.T) {
	s := Start(Config{Worker: config.Worker{Command: []string{"sh", "-c", "kill -TERM $$"}, Restarts: 5}}, "", nil,
		func(format string, args ...any) { t.Errorf(format, args...) })
	s.NoRestarts()
	s.SetResumed(true)
	<-s.done
	select {
	case exit := <-s.Exited():
		t.Errorf("reported %+v", exit)
	default:
	}
}

func TestOnlySIGTERMAwaitsTheShutdown(t *testing.T) {
	for script, want := range map[string]bool{
		"kill -TERM $$": true, "exit 143": true, "kill -KILL $$": false, "exit 1": false,
	} {
		err := exec.Command("sh", "-c", script).Run()
		if got := subprocess.Terminated(err); got != want {
			t.Errorf("%s: Terminated(%v) = %t", script, err, got)
		}
	}
}

func TestTheLastLineOfAKilledScriptIsNotItsCause(t *testing.T) {
	const line, killed = "loading the model", "it was killed, by a user or for lack of memory"
	for script, want := range map[string]string{"kill -KILL $$": killed, "exit 137": killed, "exit 1": line} {
		failed := failure{exec.Command("sh", "-c", script).Run(), line + "\n"}
		if got := notice.CauseIn(explain("sh", []failure{failed}).Error()); got != want {
			t.Errorf("%s: the cause is %q, want %q", script, got, want)
		}
	}
}
