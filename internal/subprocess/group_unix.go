//go:build unix && !linux

package subprocess

import (
	"os/exec"
	"syscall"
)

// SetGroup puts a child that has not been started in its own process group, so that Ctrl-C reaches it only through this
// process. This system cannot signal the child when its parent ends.
func SetGroup(child *exec.Cmd, _ Signal) { child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
