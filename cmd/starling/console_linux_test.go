package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/starling-ml/starling/node/config"
)

// openTerminal returns both ends of a new pseudoterminal.
func openTerminal(t *testing.T) (screen, terminal *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = screen.Close() })
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = terminal.Close() })
	return screen, terminal
}

func TestAnAgentsLineReplacesAProgressBar(t *testing.T) {
	t.Setenv("TERM", "xterm")
	screen, terminal := openTerminal(t)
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
