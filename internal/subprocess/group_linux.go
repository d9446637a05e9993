package subprocess

import (
	"os/exec"
	"syscall"
)

// SetGroup puts a child that has not been started in its own process group, so that Ctrl-C reaches it only through this
// process. The child gets a signal when the thread that started it ends, which in Go happens when the process ends.
func SetGroup(child *exec.Cmd, onParentExit Signal) {
	child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: onParentExit}
}
