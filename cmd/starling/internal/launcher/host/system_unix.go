//go:build linux || darwin

package host

import (
	"os/exec"
	"syscall"
)

// detach gives a child its own session, so that the end of the ssh connection or the terminal does not reach it.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }
