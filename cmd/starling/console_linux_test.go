package main

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/starling-ml/starling/internal/test/e2e"
	"github.com/starling-ml/starling/node/config"
)

func TestAnAgentsLineReplacesAProgressBar(t *testing.T) {
	t.Setenv("TERM", "xterm")
	screen, terminal := e2e.OpenTerminal(t)
	c := config.Default()
	c.Worker.Kind = "exec"
	fmt.Fprint(terminal, "\r50%|##  |")
	agentPrinter(newAgentOutput(terminal), c)("step %d", 7)
	if got, err := bufio.NewReader(screen).ReadString('\n'); got != "\r50%|##  |\r\x1b[Jstep 7\r\n" {
		t.Errorf("the terminal got %q, %v", got, err)
	}
	var log strings.Builder
	if agentPrinter(newAgentOutput(&log), c)("step %d", 7); log.String() != "step 7\n" {
		t.Errorf("the log got %q", &log)
	}
}
