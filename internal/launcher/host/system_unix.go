//go:build linux || darwin

package host

import (
	"os/exec"
	"syscall"
)

// detach gives a child its own session, so that the end of the ssh connection or the terminal does not reach it.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// freeSpace returns the bytes that this user may still write to the file system of dir.
func freeSpace(dir string) (free int64, known bool) {
	var s syscall.Statfs_t
	known = syscall.Statfs(dir, &s) == nil && s.Blocks > 0 // a tmpfs without a limit has no blocks
	return int64(s.Bavail) * int64(s.Bsize), known         //nolint:gosec,unconvert // the types differ between systems
}
