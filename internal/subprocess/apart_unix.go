//go:build unix && !linux

package subprocess

import (
	"os/exec"
	"syscall"
)

// Apart puts a child that has not been started in its own process group, so that Ctrl-C reaches it only through this
// process. This system cannot signal the child when its parent ends.
func Apart(child *exec.Cmd, _ Deed) { child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
