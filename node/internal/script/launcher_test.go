package script

import (
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/node/config"
)

func TestAnAgentInALaterTaskWarnsOfTheLaunchersVariables(t *testing.T) {
	for _, c := range []struct{ name, value, command, want string }{
		{"SLURM_PROCID", "2", "train.py", "SLURM_PROCID is 2"},
		{"OMPI_COMM_WORLD_RANK", "1", "train.py", "OMPI_COMM_WORLD_RANK is 1"},
		{"SLURM_PROCID", "0", "train.py", ""},
		{"SLURM_PROCID", "2", "deploy/alone.sh train.py", ""},
	} {
		for _, name := range taskVariables {
			t.Setenv(name, "")
		}
		t.Setenv(c.name, c.value)
		var said strings.Builder
		s := Start(Config{Worker: config.Worker{Command: strings.Fields(c.command)}}, "", nil,
			func(format string, args ...any) { fmt.Fprintf(&said, format, args...) })
		s.SetResumed(false)
		<-s.Exited() // the command does not exist
		if got := said.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: the agent said %q", c, got)
		}
	}
}
